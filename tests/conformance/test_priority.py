"""A node that is behind serves running sessions first, then new ones."""

import asyncio
import time

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, SEGMENT
from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.decide.overload.judge import Strain
from nginx.site import reported, signing, viewers_of
from public.signing.signer import Signer
from public.stream import HLS, MAIN
from wait import until

RENDITIONS = ("/live/a/index.m3u8", "/live/b/index.m3u8")
UNSTORED = HLS | {"Cache-Control": "no-cache"}


@pytest.fixture(autouse=True)
def _stream(origin):
    variants = "".join(f"#EXT-X-STREAM-INF:BANDWIDTH=1\n{path}\n" for path in RENDITIONS)
    origin.serve(MAIN, f"#EXTM3U\n{variants}".encode(), HLS)
    for path in RENDITIONS:
        origin.serve(path, MEDIA_PLAYLIST, UNSTORED)


async def measure(subject, queue_s):
    """Let a node with many viewers find that requests wait so long. Tests do not measure their own process."""
    for _ in range(2):
        await asyncio.sleep(0.01)
        (await reported(subject.node)).serving.overload.on_strain(Strain(0.1, queue_s), 200)
    subject.node.serving.on_event()


async def status(subject, path, viewer):
    return (await subject.get(path, CMCD_Session=f'sid="{viewer}"')).status


async def test_only_new_sessions_are_refused_and_only_while_it_is_behind(subject, origin, caplog):
    assert await status(subject, MAIN, "watching") == 200
    await measure(subject, queue_s=1)
    for path in (MAIN, f"/v1/route{MAIN}", "/other/main.m3u8", "/other/main.mpd"):
        answer = await subject.get(path)
        assert (answer.status, "Retry-After" in answer.headers) == (503, True)
    assert not [path for path in origin.counts if path.startswith("/other/")]
    assert [await status(subject, path, "watching") for path in (MAIN, RENDITIONS[0], SEGMENT)] == [200] * 3
    assert (await reported(subject.node)).serving.routes.refused == 4
    await measure(subject, queue_s=0)
    assert await status(subject, MAIN, "new") == 200
    assert caplog.text.count("more sessions arrive than this node") == 1


async def test_viewers_who_come_from_a_lost_node_are_served(subject, origin):
    origin.serve("/alone/index.m3u8", MEDIA_PLAYLIST, UNSTORED)
    origin.serve("/other/index.m3u8", MEDIA_PLAYLIST, UNSTORED)
    origin.serve("/other/main.mpd", b"<MPD></MPD>")
    for path in (MAIN, "/alone/index.m3u8"):
        await subject.get(path)
    await measure(subject, queue_s=1)
    marked = ("/v1/route/edge-node=goa/other/index.m3u8", "/other/main.mpd?edge-shard=0")
    for number, path in enumerate((*RENDITIONS, "/alone/index.m3u8", *marked, SEGMENT)):
        assert await status(subject, path, number) == 200, path


@pytest.mark.parametrize("settings", [{"admission__enabled": "false"}])
async def test_nobody_is_refused_without_admission(subject):
    await measure(subject, queue_s=1)
    assert await status(subject, MAIN, "new") == 200


@pytest.mark.parametrize("backend", BACKENDS)
@pytest.mark.parametrize("prefix", ["", "/v1/route"])
async def test_new_sessions_go_to_another_node_before_their_tokens_are_checked(
    prefix, backend, origin, running, http, tmp_path
):
    signer = Signer(tmp_path)
    settings = signing(signer) | {"cache__origin": origin.url}
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as (busy, other):
        await measure(busy, queue_s=1)
        for token, expected in (
            (signer.token(sub="asha"), 200),
            (signer.token(sub="ravi"), 200),
            ("a.b.c", 403),
        ):
            target = f"{MAIN}?{TOKEN_FIELD}={token}"
            location = (await busy.get(prefix + target)).headers["Location"]
            assert location.startswith(f"{other.url}{target}&edge-moved=")
            moved = location.removeprefix(other.url)
            assert [(await node.get(moved)).status for node in (other, busy)] == [expected, 503]
        serving = (await reported(busy.node)).serving
        assert (serving.signing.verifiers.verified, serving.sessions.redirected) == (0, 3)
        assert not viewers_of(busy.node)


@pytest.mark.parametrize("backend", BACKENDS)
async def test_invalid_tokens_take_no_turns(backend, origin, running, http, tmp_path):
    signer = Signer(tmp_path)
    settings = signing(signer) | {"cache__origin": origin.url}
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"], **settings) as (subject,):
        overload = subject.node.serving.overload
        overload.judge.session_rate.per_s = 0.01
        overload.session_queue.set_rate(0.01, time.monotonic())
        subject.node.serving.on_event()
        tokens = enumerate(["a.b.c"] * 3 + [signer.token()] * 2)
        statuses = [
            await status(subject, f"{MAIN}?{TOKEN_FIELD}={token}", number) for number, token in tokens
        ]
        assert statuses == [403, 403, 403, 200, 503]


async def test_prefetching_waits_for_live_segments(subject, origin):
    await measure(subject, queue_s=1)
    subject.node.schedule.announce({"path": MAIN})
    subject.node.prewarm.update()
    assert (await subject.get(SEGMENT)).status == 200
    assert not origin.counts[MAIN]
    await measure(subject, queue_s=0)
    await until(lambda: origin.counts[MAIN])
