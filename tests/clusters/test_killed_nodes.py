"""Nodes are ended without warning and restarted while viewers watch."""

import asyncio
import logging
import statistics
import time

from cluster import reserve_address
from edge.demo.cities import CITIES
from wait import until

NAMES = [city.name for city in CITIES]
KILLS = 4

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures


async def last_routed_s(cluster, victim, killed_at):
    """Seconds after its death until no other node routes viewers to the victim any more."""

    async def last_routed_by(name):
        last, quiet_since = killed_at, time.monotonic()
        url = f"{cluster.nodes[name].public}/v1/route?path=/live/main.m3u8&zone={victim}"
        while time.monotonic() - quiet_since < 0.5:
            requested_at = time.monotonic()
            async with cluster.http.get(url, allow_redirects=False) as response:
                assert response.status == 302
                if response.headers["Edge-Route"].startswith(f"{victim};"):
                    last = quiet_since = requested_at
            await asyncio.sleep(0.05)
        return last - killed_at

    return max(await asyncio.gather(*(last_routed_by(name) for name in NAMES if name != victim)))


async def wait_for_status(cluster, victim, status, within_s):
    """Wait until all other nodes know the victim with this status; returns the time that it took, seconds."""

    others = [name for name in NAMES if name != victim]

    async def all_agree():
        return all([(await cluster.statuses(name)).get(victim) == status for name in others])

    begin = time.monotonic()
    await until(all_agree, within_s, every_s=0.02)
    return time.monotonic() - begin


async def test_killed_node_gets_no_viewers_until_it_returns(cluster):
    await cluster.start_origin()
    await cluster.start_nodes(*NAMES)
    cluster.start_viewers(24)
    await asyncio.sleep(3)
    seconds = {"avoided": [], "unreachable": [], "alive again": []}
    for kill in range(KILLS):
        victim, same_port = NAMES[kill % len(NAMES)], bool(kill % 2)
        before = cluster.nodes[victim]
        killed_at = time.monotonic()
        await before.crash()
        seconds["avoided"].append(await last_routed_s(cluster, victim, killed_at))
        await wait_for_status(cluster, victim, "unreachable", killed_at + 4 - time.monotonic())
        seconds["unreachable"].append(time.monotonic() - killed_at)
        again = await cluster.start_node(
            victim, gossip_bind=before.gossip if same_port else reserve_address()
        )
        assert (again.gossip == before.gossip) == same_port
        seconds["alive again"].append(await wait_for_status(cluster, victim, "alive", 2))
        await asyncio.sleep(0.5)
    for state, times in seconds.items():
        log.info("%s after %s s", state, " ".join(f"{time_s:.2f}" for time_s in sorted(times)))
    assert statistics.median(seconds["avoided"]) <= 0.6
    assert max(seconds["avoided"]) <= 1.5
