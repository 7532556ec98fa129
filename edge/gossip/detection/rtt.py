"""Round-trip time and loss between this node and one peer, and the probe timeout that follows (RFC 6298)."""

_LOSS_GAIN = 1 / 16
RTO_MAX_S = 1.0  # longest timeout of one ping, whatever the measured round-trip time


class RttEstimator:
    """Smoothed round-trip time and its variation. `srtt_s` is None before the first sample."""

    __slots__ = ("loss", "rttvar_s", "srtt_s")

    def __init__(self) -> None:
        self.srtt_s: float | None = None
        self.rttvar_s = 0.0
        self.loss = 0.0  # smoothed share of pings without an ack, 0 to 1

    def on_answer(self, rtt_s: float | None) -> None:
        """Count an ack. `rtt_s` is None if it may belong to any of several pings (Karn's algorithm)."""
        self.loss -= self.loss * _LOSS_GAIN
        if rtt_s is None:
            return
        if self.srtt_s is None:
            self.srtt_s = rtt_s
            self.rttvar_s = rtt_s / 2
            return
        self.rttvar_s += (abs(self.srtt_s - rtt_s) - self.rttvar_s) / 4
        self.srtt_s += (rtt_s - self.srtt_s) / 8

    def on_timeout(self) -> None:
        """Count a ping that got no ack in time."""
        self.loss += (1 - self.loss) * _LOSS_GAIN

    def timeout_s(self, floor_s: float) -> float:
        """Return SRTT + 4·RTTVAR, at least `floor_s`; four times `floor_s` for a peer without samples."""
        if self.srtt_s is None:
            return min(RTO_MAX_S, 4 * floor_s)
        return min(RTO_MAX_S, max(floor_s, self.srtt_s + 4 * self.rttvar_s))
