"""The viewer's own connection, which is slower than the loopback network and may fail for seconds."""

from loadtest.load.scenario.schema import Network

_MINUTE_S = 60.0


class LastMile:
    """A connection with the throughput of `network`, and its outage in each minute, from `phase_s` on."""

    def __init__(self, network: Network, phase_s: float) -> None:
        self._network, self._phase_s = network, phase_s

    def delay_s(self, size: int, seconds: float, now: float) -> float:
        """How much later than `now` a body of `size` bytes is complete that a faster network brought in `seconds`."""
        delay_s = max(0.0, 8 * size / 1000 / self._network.kbps - seconds)
        since_s = (now + delay_s - self._phase_s) % _MINUTE_S
        return delay_s + max(0.0, self._network.outage_s - since_s)
