"""Warns while no other node answers, and says what to check."""

import asyncio
import logging
import time
from collections.abc import Callable

from edge.gossip import GossipNode
from edge.model import Address
from edge.wire.errors import Drop

log = logging.getLogger(__name__)

CHECK_EVERY_S = 1.0
FIRST_AFTER_S = 10.0
_PAUSE_MAX_S = 600.0
_SHOWN_MAX = 5
_OTHER_CLUSTER = (Drop.AUTHENTICATION, Drop.UNKNOWN_KEY)


class ContactMonitor:
    """Watches whether this node is in contact with others.

    Args:
        gossip: the cluster.
        is_alone: whether no other node is known to be alive.
        seeds: the addresses at which other nodes are expected.
    """

    def __init__(
        self, gossip: GossipNode, is_alone: Callable[[], bool], seeds: Callable[[], list[Address]]
    ) -> None:
        self._gossip = gossip
        self._is_alone = is_alone
        self._seeds = seeds

    async def run(self) -> None:
        """Watch until cancelled. Warnings are repeated with growing pauses."""
        since = time.monotonic()
        pause_s = FIRST_AFTER_S
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            now = time.monotonic()
            seeds = [str(seed) for seed in self._seeds() if seed != self._gossip.member.address]
            others_answer = not self._is_alone() or self._gossip.signatures.waits_for_name(now)
            if not seeds or others_answer:
                since = now
                pause_s = FIRST_AFTER_S
            elif now - since >= pause_s:
                log.warning("%s", self._describe(seeds, now - since))
                pause_s = now - since + min(pause_s, _PAUSE_MAX_S)

    def _describe(self, seeds: list[str], alone_s: float) -> str:
        more = f" and {len(seeds) - _SHOWN_MAX} more" if len(seeds) > _SHOWN_MAX else ""
        names = ", ".join(seeds[:_SHOWN_MAX]) + more
        dropped = sum(self._gossip.counters.dropped[reason] for reason in _OTHER_CLUSTER)
        if dropped:
            hint = (
                f"{dropped} datagrams were dropped because they are encrypted with another key or for another cluster: "
                "compare gossip.keys_file and node.cluster"
            )
        else:
            hint = "check that they run, that UDP reaches them, and that gossip.keys_file and node.cluster are the same"
        return f"no other node has answered for {alone_s:.0f} s ({names}); {hint}"
