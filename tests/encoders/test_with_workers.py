"""Workers that restart during a move. `ENCODER_WORKERS=3` runs the whole folder so."""

import asyncio

from encoders.conftest import origins_of, with_workers
from encoders.moves import announced
from wait import until


@with_workers
async def test_new_workers_know_where_a_stream_has_moved(start_zones, packagers, watch):
    """The primary works again, but with other numbers."""
    primary, backup, _ = packagers
    [node] = await start_zones(["west"], origins_of(primary, backup))
    viewers = [watch(node, "hls", rendition) for rendition in ("low", "high")]
    await asyncio.sleep(5)
    primary.encoders["hls"].restart()
    await until(lambda: all(one.sources[-1] == "b" for one in viewers), within_s=10)
    await until(lambda: announced(node), within_s=10)  # until then the backup only stands in
    seen = [len(one.sources) for one in viewers]
    for channel in node.backend.workers._channels.values():
        channel.close()
    await asyncio.sleep(10)
    assert node.backend.workers.restarts == 3
    for viewer, before in zip(viewers, seen, strict=True):
        assert (set(viewer.sources[before:]), viewer.went_back) == ({"b"}, 0)
