"""The time axis of a match, with breaks if most of the match was not simulated."""

from collections.abc import Iterable, Sequence

import numpy as np
from matplotlib.axes import Axes

from loadtest.load.report.files import Spans, merge_spans
from loadtest.load.report.svg import BREAK, WIDTH_IN

_GAPS_MIN = 0.3  # if gaps are a larger share of the time, they are drawn as breaks
_BREAK_WIDTH = 0.02  # of the simulated time
_LABEL_DISTANCE = 0.07  # of the axis
_STEPS_S = (2, 5, 10, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14_400, 43_200)
_LABELS_MAX = 10  # across the page; half as many in a column


class TimeAxis:
    """Positions of times on an axis, for runs with these simulated spans, in a figure of this width."""

    def __init__(self, runs: Iterable[Spans], width_in: float = WIDTH_IN) -> None:
        self.width_in = width_in
        self._spans = merge_spans(span for spans in runs for span in spans)
        simulated_s = sum(end - start for start, end in self._spans)
        self._broken = simulated_s < (1 - _GAPS_MIN) * (self._spans[-1][1] - self._spans[0][0])
        self._times = [at_s for span in self._spans for at_s in span]
        self._positions = list(self._times)
        if self._broken:
            self._positions = [0.0]
            for number, (start, end) in enumerate(self._spans):
                if number:
                    self._positions.append(self._positions[-1] + _BREAK_WIDTH * simulated_s)
                self._positions.append(self._positions[-1] + end - start)
        self.start, self.end = self._positions[0], self._positions[-1]

    def at(self, seconds: float) -> float:
        """The position of a time; a time outside is at the nearest end."""
        return float(np.interp(seconds, self._times, self._positions))

    def share(self, seconds: float) -> float:
        """The position as a share of the axis, 0–1."""
        return (self.at(seconds) - self.start) / (self.end - self.start)

    def positions(self, times: Sequence[float]) -> list[float]:
        """The positions of several times."""
        return [float(one) for one in np.interp(times, self._times, self._positions)]

    def apply(self, axes: Axes, *, labels: bool = True) -> None:
        """Set limits, ticks, label and breaks of a plot's axis."""
        axes.set_xlim(self.start, self.end)
        ticks = self._ticks()
        axes.set_xticks([self.at(one) for one in ticks], [format_time(one) for one in ticks])
        axes.tick_params(axis="x", labelbottom=labels, pad=6)
        if labels:
            unit = "time, h:mm:ss" if ticks[-1] >= 3600 else "time, m:ss"
            axes.set_xlabel(f"{unit}; shaded breaks were not simulated" if self._broken else unit)
        if self._broken:
            for (_, left_s), (right_s, _) in zip(self._spans, self._spans[1:], strict=False):
                axes.axvspan(self.at(left_s), self.at(right_s), color=BREAK, alpha=0.6, linewidth=0)

    def _ticks(self) -> list[float]:
        """Round times, or the starts of spans if there are breaks."""
        if not self._broken:
            length_s = self.end - self.start
            most = _LABELS_MAX if self.width_in == WIDTH_IN else _LABELS_MAX // 2
            step = next((one for one in _STEPS_S if length_s / one <= most), _STEPS_S[-1])
            return [float(one) for one in np.arange(-(-self.start // step) * step, self.end + 1, step)]
        ticks: list[float] = []
        for start_s, _ in self._spans:
            if not ticks or self.at(start_s) - self.at(ticks[-1]) >= _LABEL_DISTANCE * self.end:
                ticks.append(start_s)
        return ticks


def format_time(seconds: float) -> str:
    """A time of the match such as 6:30 or 1:05:00."""
    minutes, rest = divmod(round(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    return f"{hours}:{minutes:02}:{rest:02}" if hours else f"{minutes}:{rest:02}"
