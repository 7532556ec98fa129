"""Selects the playback reports (CMCD) that count, so that neither one player nor one address outweighs the others."""

from collections import Counter

INTERVAL_S = 2.0  # about one segment: a healthy player reports once in it
PLAYERS_PER_ADDRESS = 16  # in each interval; of more viewers behind one address, the first ones count


class ReportLimiter:
    """Accepts one report with and one without a stall from each player in `INTERVAL_S`."""

    def __init__(self) -> None:
        self._interval = 0
        self._reports: dict[tuple[str, bool], None] = {}  # player, and whether it stalled
        self._per_address = Counter[tuple[str, bool]]()
        self.ignored = 0

    def accepts(self, player: str, address: str, now: float, *, stalled: bool) -> bool:
        """Whether a report counts. The caller limits the number of reports in an interval."""
        if (interval := int(now / INTERVAL_S)) != self._interval:
            self._interval = interval
            self._reports.clear()
            self._per_address.clear()
        if (player, stalled) in self._reports or self._per_address[address, stalled] >= PLAYERS_PER_ADDRESS:
            self.ignored += 1
            return False
        self._reports[player, stalled] = None
        self._per_address[address, stalled] += 1
        return True
