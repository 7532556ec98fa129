"""The buffer of a player: when playback begins, and when it is interrupted."""

from dataclasses import dataclass, field


@dataclass(slots=True)
class Playback:
    """Buffered media by track, which playback consumes; it needs all `tracks`."""

    tracks: tuple[str, ...]
    began: float | None = None  # time of the first picture
    stalls: int = 0
    _received_s: dict[str, float] = field(default_factory=dict)  # media of each track
    _playable_s: float = 0.0  # of the track that has least
    _played_s: float = 0.0
    _playing: bool = False
    _updated: float = 0.0  # until when `_played_s` is calculated, or since when playback is interrupted
    _stalled_s: float = 0.0

    def add(self, track: str, seconds: float, now: float) -> None:
        """Add received media; playback begins or continues if all tracks have some."""
        self._update(now)
        self._received_s[track] = self._received_s.get(track, 0.0) + seconds
        self._playable_s = min(self._received_s.get(name, 0.0) for name in self.tracks)
        if self._playing or self._playable_s <= self._played_s:
            return
        if self.began is None:
            self.began = now
        else:
            self._stalled_s += now - self._updated
        self._playing = True
        self._updated = now

    def buffer_s(self, now: float) -> float:
        """Seconds of buffered media."""
        self._update(now)
        return max(0.0, self._playable_s - self._played_s)

    def ahead_s(self, track: str, now: float) -> float:
        """Seconds of buffered media of one track."""
        self._update(now)
        return self._received_s.get(track, 0.0) - self._played_s

    def is_stalled(self, now: float) -> bool:
        """Whether playback had begun and is interrupted."""
        self._update(now)
        return self.began is not None and not self._playing

    def stalled_s(self, now: float) -> float:
        """Total length of all interruptions."""
        return self._stalled_s + (now - self._updated if self.is_stalled(now) else 0.0)

    def _update(self, now: float) -> None:
        if not self._playing:
            return
        left_s = self._playable_s - self._played_s
        if now - self._updated < left_s:
            self._played_s += now - self._updated
            self._updated = now
            return
        self._played_s += left_s
        self._updated += left_s
        self._playing = False
        self.stalls += 1
