"""Warns while this node has not joined or no other node answers, and says what to check."""

import asyncio
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip import GossipNode
from edge.model import Address
from edge.wire.errors import Drop

log = logging.getLogger(__name__)

CHECK_EVERY_S = 1.0
FIRST_AFTER_S = 10.0
_PAUSE_MAX_S = 600.0
_SHOWN_MAX = 5
_OTHER_CLUSTER = (Drop.AUTHENTICATION, Drop.UNKNOWN_KEY)


@dataclass(eq=False, repr=False)
class ContactMonitor:
    """Watches whether this node is in contact with others."""

    gossip: GossipNode  # the cluster
    is_alone: Callable[[], bool]  # whether no other node is known to be alive
    seeds: Callable[[], list[Address]]  # the addresses at which other nodes are expected
    not_joined: Callable[[], str]  # why this node has not joined; empty if it has

    async def run(self) -> None:
        """Watch until cancelled. Warnings are repeated with growing pauses."""
        since = time.monotonic()
        pause_s = FIRST_AFTER_S
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            now = time.monotonic()
            seeds = [seed for seed in self.seeds() if seed != self.gossip.member.address]
            others_answer = not self.is_alone() or self.gossip.signatures.waits_for_name(now)
            problem = self.not_joined()
            if not problem and (not seeds or others_answer):
                since = now
                pause_s = FIRST_AFTER_S
            elif now - since >= pause_s:
                if problem:
                    log.warning("this node takes no viewers: %s", problem)
                else:
                    silence = describe_silence(self.gossip, seeds)
                    log.warning("no other node has answered for %.0f s %s", now - since, silence)
                pause_s = now - since + min(pause_s, _PAUSE_MAX_S)


def describe_silence(gossip: GossipNode, seeds: list[Address]) -> str:
    """Some seeds that do not answer, and what to check."""
    more = f" and {len(seeds) - _SHOWN_MAX} more" if len(seeds) > _SHOWN_MAX else ""
    names = ", ".join(map(str, seeds[:_SHOWN_MAX])) + more
    dropped = sum(gossip.counters.dropped[reason] for reason in _OTHER_CLUSTER)
    if dropped:
        hint = (
            f"{dropped} datagrams were dropped because they are encrypted with another key or for another cluster: "
            "compare gossip.keys_file and node.cluster"
        )
    else:
        hint = "check that they run, that UDP reaches them, and that gossip.keys_file and node.cluster are the same"
    return f"({names or 'none is listed'}); {hint}"
