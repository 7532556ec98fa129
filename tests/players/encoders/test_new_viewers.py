"""After the primary's encoder has died, new viewers start from a backup whose encoder is not aligned with it.

`-s` shows the times.
"""

import asyncio
import math
import signal
import time
from contextlib import ExitStack

import pytest

from edge.decide.origins.playlist_watch import GIVE_UP_TARGETS
from needs import needs
from players.encoder import SEGMENT_S
from players.encoders.new_viewer import StartError
from players.encoders.nodes import run_two_zones
from players.encoders.unaligned import FilesOrigin, MediaMtxOrigin, create_origins, start_encoders, start_from

pytestmark = [pytest.mark.nightly, needs("ffmpeg")]

# The name of a stream says whether the backup's numbers are lower or higher, and which signal the encoder gets.
# After SIGTERM, ffmpeg ends its playlist, or makes its MPD static.
FILES = [f"{kind}-{one}" for kind in ("hls", "dash") for one in ("lower-kill", "higher-kill", "lower-term")]
LOW_LATENCY = ["lower-kill", "higher-kill", "lower-stop", "higher-stop"]
ORIGINS = [
    pytest.param(FilesOrigin, FILES, id="ffmpeg behind nginx", marks=needs("nginx")),
    pytest.param(MediaMtxOrigin, LOW_LATENCY, id="MediaMTX", marks=needs("mediamtx")),
]
# The backend, and by how many segments the numbers differ.
SETUPS = [
    *(("embedded", apart) for apart in (3, 10)),
    *(pytest.param("nginx", apart, marks=needs("nginx")) for apart in (3, 10)),
]
EVERY_S = 0.4  # between two new viewers at a node, so a measured time is up to that much too long
START_MAX_S = (GIVE_UP_TARGETS + 1.5) * SEGMENT_S + EVERY_S
GIVE_UP_S = 25


async def time_until_starts(http, node, origin, stream):
    """Seconds until new viewers start from an origin, and go on doing so for a segment; and the last error."""
    began, since, error = time.monotonic(), math.inf, None
    while (now := time.monotonic()) < min(since + SEGMENT_S, began + GIVE_UP_S):
        try:
            await start_from(http, node.public, origin, stream)
            since = min(since, time.monotonic())
        except StartError as failure:
            since, error = math.inf, f"at {now - began:.1f} s: {failure}"
        await asyncio.sleep(EVERY_S)
    return since - began, error


async def slowest_starts(cluster, origin, streams):
    """The result of `time_until_starts` at the slowest node, by stream."""

    async def slowest(stream):
        starts = (time_until_starts(cluster.http, node, origin, stream) for node in cluster.nodes.values())
        return max(await asyncio.gather(*starts), key=lambda result: result[0])

    return dict(zip(streams, await asyncio.gather(*map(slowest, streams)), strict=True))


@pytest.mark.parametrize(("backend", "apart"), SETUPS)
@pytest.mark.parametrize(("kind", "streams"), ORIGINS)
async def test_new_viewers_start_from_the_backup_soon_after_the_others_have_stalled(
    tmp_path, http, speed_limit, *, kind, streams, backend, apart
):
    with ExitStack() as stack:
        primary, backup = origins = await create_origins(kind, tmp_path, stack, streams)
        urls = (primary.url, backup.url)
        async with run_two_zones(tmp_path, http, urls, 2, cache_backend=backend) as cluster:
            await start_encoders(http, origins, streams, apart)
            before = await slowest_starts(cluster, primary, streams)
            assert all(took_s < math.inf for took_s, _ in before.values()), before
            for stream, encoder in primary.encoders.items():
                encoder.signal(signal.Signals[f"SIG{stream.rpartition('-')[2].upper()}"])
            after = await slowest_starts(cluster, backup, streams)
    for stream, (took_s, error) in after.items():
        print(f"\n{stream}: from the backup after {took_s:.1f} s; last failure {error}", end="")  # noqa: T201
    speed_limit(max(took_s for took_s, _ in after.values()), START_MAX_S)
