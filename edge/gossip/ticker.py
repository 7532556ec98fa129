"""The gossip rounds: sends queued updates to one peer after another, and slows down while this node is overloaded."""

from edge.gossip.core import Core
from edge.gossip.rate_limiter import OVERLOAD_S
from edge.gossip.sync import Sync
from edge.model import Address
from edge.wire.messages import Loads, Pull, encode

_PULL = encode(Pull())


class Ticker:
    """Sends gossip to one peer at a time, `fanout` peers within each interval."""

    def __init__(self, core: Core, sync: Sync, now: float) -> None:
        self._core = core
        self._sync = sync
        self._due = now + core.rng.uniform(0, core.config.tick_min_s)
        self._timer = core.timers.at(self._due, self._tick)

    def speed_up(self, now: float) -> None:
        """Move the next datagram forward if the interval has become shorter."""
        due = now + self._pause_s(now)
        if due < self._due:
            self._timer.cancel()
            self._schedule(due)

    def on_pull(self, peer: Address) -> None:
        """Send queued updates to a peer that asked for them."""
        self._core.outbox.send_gossip(peer, self._sync.root_message())

    def on_limited(self, now: float) -> None:
        """Enter the overloaded state if a datagram was limited because of the total rate, not of its sender's."""
        core = self._core
        if core.overloaded or not core.rate_limiter.overloaded(now):
            return
        core.overloaded = True
        core.broadcasts.bulk_paused = True
        text = "this node receives more datagrams than it can process; it sends less gossip for a while"
        core.emit("storm", core.name, text, now)
        core.timers.at(now + OVERLOAD_S, self._check_overload)

    def _check_overload(self, now: float) -> None:
        core = self._core
        if core.rate_limiter.overloaded(now):
            core.timers.at(now + 1, self._check_overload)
            return
        core.overloaded = False
        core.broadcasts.bulk_paused = False
        core.emit("storm-over", core.name, "the rate of received datagrams is normal again", now)

    def _tick(self, now: float) -> None:
        core = self._core
        self._schedule(now + self._pause_s(now))
        pull = core.config.exchange != "push"
        if not (len(core.broadcasts) or pull) or (peer := core.peer_selector.next()) is None:
            return
        messages = [self._sync.root_message(), *([_PULL] if pull else [])]
        if scores := core.reputation.lowest_scores():
            messages.append(encode(Loads([], [], scores)))
        if core.config.exchange == "pull":
            core.outbox.send(peer.address, *messages)
        else:
            is_other = core.regions.is_other(peer.name)
            if core.broadcasts.own_quality and not is_other:
                messages.append(core.broadcasts.own_quality)
            core.outbox.send_gossip(peer.address, *messages, other_region=is_other)

    def _pause_s(self, now: float) -> float:
        core = self._core
        fanout = core.config.fanout if not core.overloaded else (core.config.fanout + 1) // 2
        return core.intervals(now).tick_s / fanout

    def _schedule(self, due: float) -> None:
        self._due = due
        self._timer = self._core.timers.at(due, self._tick)
