"""What the checks have found. All texts pass through here, which removes tokens and control characters."""

import re
from collections.abc import Iterable
from typing import Literal, NamedTuple

from edge.net.text import printable

Level = Literal["ok", "note", "warning", "problem"]
Topic = Literal[
    "playback",
    "access",
    "origin",
    "cache",
    "addresses",
    "certificates",
    "cors",
    "proxy",
    "transport",
    "clocks",
    "cluster",
    "settings",
    "bandwidth",
    "failover",
    "encoders",
    "backup",
    "dns",
]
LEVELS: tuple[Level, ...] = ("ok", "note", "warning", "problem")
FINDINGS_MAX = 8  # of one topic and level
_QUOTED_MAX = 120  # characters
_SEARCHED_MAX = 16_384  # characters
_SECRET_MIN = 8  # shorter values, such as lang=en, would match ordinary words
_JWT = re.compile(r"eyJ[\w.=-]{8,}", re.ASCII)


class Finding(NamedTuple):
    """The result of one check."""

    level: Level
    topic: Topic
    text: str
    remedy: str


class Diagnosis:
    """Collects findings. `secrets` are texts that must not appear in them, even if a server repeats them."""

    def __init__(self, secrets: Iterable[str] = ()) -> None:
        self._secrets = sorted(
            {secret for secret in secrets if len(secret) >= _SECRET_MIN}, key=len, reverse=True
        )
        self._findings: dict[tuple[Level, Topic, str], Finding] = {}
        self._session_ids: list[str] = []
        self.omitted = 0  # findings beyond `FINDINGS_MAX`

    def hide(self, session_ids: Iterable[str]) -> None:
        """Keep the ids of an origin's session out of further findings, also where they are part of a path."""
        self._session_ids += [session_id for session_id in session_ids if len(session_id) >= _SECRET_MIN]

    def add(self, level: Level, topic: Topic, text: str, remedy: str = "", *, cause: str = "") -> None:
        """Add a finding. Of several with the same `cause`, only the first is kept."""
        if (key := (level, topic, cause or text)) in self._findings:
            return
        if sum(known[:2] == key[:2] for known in self._findings) >= FINDINGS_MAX:
            self.omitted += 1
            return
        for session_id in self._session_ids:
            text = text.replace(session_id, "…")
        self._findings[key] = Finding(
            level, topic, printable(_JWT.sub("…", text)), printable(_JWT.sub("…", remedy))
        )

    def quote(self, text: str) -> str:
        """The beginning of a server's text, to be used in a finding."""
        text = text[:_SEARCHED_MAX]
        for secret in (*self._secrets, *self._session_ids):
            text = text.replace(secret, "…")
        text = re.sub(r"\?\S+", "?…", _JWT.sub("…", text)).strip().partition("\n")[0]
        return text if len(text) <= _QUOTED_MAX else f"{text[:_QUOTED_MAX]}…"

    @property
    def findings(self) -> list[Finding]:
        """All findings, the worst last. A topic with a warning or a problem is not also called ok."""
        found = self._findings.values()
        faulty = {finding.topic for finding in found if finding.level in ("warning", "problem")}
        kept = [finding for finding in found if finding.level != "ok" or finding.topic not in faulty]
        return sorted(kept, key=lambda finding: LEVELS.index(finding.level))

    def count(self, level: Level) -> int:
        """The number of findings with a level."""
        return sum(finding.level == level for finding in self.findings)


def duration(seconds: float) -> str:
    """A length of time without its sign, such as 40 s or 3 days."""
    seconds = abs(seconds)
    for unit, unit_s in (("days", 86_400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * unit_s:
            return f"{seconds / unit_s:.0f} {unit}"
    return f"{seconds:.0f} s"
