"""One measured figure of the benchmark, and how it is printed."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

_RATIOS = {"", "times", "%", "points"}
_COUNTS = {"of them", "datagrams", "members", "nodes", "requests", "segments", "suspicions", "viewers"}
_SIZES = {"B", "kB", "MB", "MiB"}
# No simulation has virtual processor time, so µs and shares of a core are not among these.
_TIMES_AND_RATES = {"s", "ms", "/s", "datagrams/s", "packets/s", "kB/s"}
_SIMULATED = re.compile(r", sim\b")


class NotMeasuredError(Exception):
    """A measurement is not possible here; the message says what it needs."""


@dataclass(frozen=True, slots=True)
class Row:
    """One measured figure; without a target it is for information.

    A target must not depend on the machine's speed. So only a ratio within one run, a count, a size, or a figure in
    virtual time may have one; the text of the last says ", sim". Raises ValueError for any other target.
    """

    id: str
    figure: str
    value: float
    unit: str
    target: float | None = None
    lower_is_better: bool = True

    def __post_init__(self) -> None:
        is_virtual = self.unit in _TIMES_AND_RATES and _SIMULATED.search(self.figure)
        if self.target is not None and not is_virtual and self.unit not in _RATIOS | _COUNTS | _SIZES:
            raise ValueError(
                f"{self.id} has a target in {self.unit!r}, which is no ratio, count, size or virtual time; "
                "remove the target, or divide by a control of the same run"
            )

    @property
    def holds(self) -> bool | None:
        """Whether the target is met; None without a target."""
        if self.target is None:
            return None
        return self.value <= self.target if self.lower_is_better else self.value >= self.target

    @property
    def operator(self) -> str:
        """How the value must compare with the target."""
        return "≤" if self.lower_is_better else "≥"


def rows_about(subject: str, id_: str, *figures: tuple[Any, ...]) -> Iterator[Row]:
    """Rows about the same subject; each figure has the end of its id, its text, and the other fields of `Row`."""
    for end, text, *fields in figures:
        yield Row(f"{id_}.{end}", f"{subject}: {text}", *fields)


def format_row(row: Row) -> str:
    """One row for a terminal."""
    verdict = {True: "holds", False: "MISSED", None: ""}[row.holds]
    target = "" if row.target is None else f"target {row.operator} {format_number(row.target)}"
    value = format_number(row.value)
    return f"{row.id:<30} {value:>9} {row.unit:<12} {target:<16} {verdict:<7} {row.figure}"


def format_number(value: float) -> str:
    """Three significant digits, or a whole number above a thousand."""
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"
