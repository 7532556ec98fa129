"""A node that stands for another CDN: it is no member of the cluster, and serves the same stream."""

import asyncio
import math
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import aiohttp

from edge.demo.origin.media import load
from loadtest.load.nodes.client import http_client
from loadtest.load.nodes.cluster import Node, run_nodes

_CAPACITY = 1_000_000
_MEASURE_EVERY_S = 0.5


class MockCdn(NamedTuple):
    """The running node, and the file that tells others of it."""

    node: Node
    services_file: Path


@contextmanager
def run_mock_cdn(origin: str, backend: str, max_mbps: int, session_s: float) -> Iterator[MockCdn]:
    """Run it; `max_mbps` is its bound, and `session_s` the mean length of a session."""
    settings = {"node.name": "cdn", "node.capacity": str(_CAPACITY), "cache.backend": backend}
    with run_nodes(origin, [settings]) as [node]:
        fields = {
            "name": '"cdn"',
            "url": f'"{node.public_url}"',
            "max_mbps": max_mbps,
            "viewer_kbps": math.ceil(sum(_peaks_bps()) / 1000),
            "session_s": max(60, round(session_s)),
        }
        file = node.folder / "services.toml"
        file.write_text("[[cdns]]\n" + "".join(f"{name} = {value}\n" for name, value in fields.items()))
        yield MockCdn(node, file)


async def measure_mbps(node: Node, found: list[float]) -> None:
    """Add the traffic of a node to `found` regularly, Mbit/s, until cancelled."""
    async with http_client() as session:
        while True:
            with suppress(aiohttp.ClientError, TimeoutError):
                async with session.get(f"{node.admin_url}/v1/members") as response:
                    [member] = (await response.json())["members"]
                    found.append(member["load"]["mbps"])
            await asyncio.sleep(_MEASURE_EVERY_S)


def _peaks_bps() -> tuple[int, int]:
    """The highest bitrates of video and audio in the demo's stream."""
    tracks = load().tracks
    video, audio = (max(one.peak_bps for one in tracks if one.kind == kind) for kind in ("video", "audio"))
    return video, audio
