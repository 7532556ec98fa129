"""Healthy clusters, streams that do not play, and clocks; with real nodes."""

import time

import pytest

from doctor.streams import (
    DASH,
    HLS,
    SITE,
    all_at_another_cdn,
    faults,
    findings,
    has,
    only_fault,
    ready,
    service,
)
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from wait import until

pytestmark = pytest.mark.usefixtures("streams")


@pytest.mark.parametrize("path", [HLS, DASH])
async def test_healthy_signed_cluster_has_no_warning_at_any_entry(running, origin, signer, tmp_path, path):
    settings = service(tmp_path, "signing = true", f'cors_sites = ["{SITE}"]')
    settings |= {"signing__keys_file": str(signer.file), "steering__enabled": "true"}
    nodes = await running.start_nodes("pune", "delhi", **settings)
    await ready(*nodes)
    base, admin = nodes[0].member.public, nodes[0].member.admin
    token = f"{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{base}/live/'))}"
    for entry, options in (
        (f"{path}?{token}", {"site": SITE}),
        (f"{path};{token}", {}),
        (f"/v1/route{path}?{token}", {"site": SITE}),
        (f"/v1/route?path={path}&zone=delhi&{token}", {"site": SITE}),
    ):
        lines = await findings(base + entry, admin, **options)
        assert faults(lines) == [], entry
        assert has(lines[0] + "".join(lines), "Played 2 renditions of live", "is a hit", "2 nodes agree")
        assert any("A dead encoder would be noticed" in line for line in lines), entry
        assert any("with content steering" in line for line in lines) == (not entry.startswith("/v1/route/"))
    assert any(
        request.path.startswith("/live/a/") and request.path.endswith(".m4s") for request in origin.seen
    )


@pytest.mark.parametrize(
    ("path", "is_live", "has_timeline", "played"),
    [
        (HLS, False, True, "2 renditions of recorded HLS"),
        ("/live/v/index.m3u8", True, True, "1 rendition of live HLS"),
        (DASH, False, True, "2 renditions of recorded DASH"),
        (DASH, False, False, "2 renditions of recorded DASH"),
        (DASH, True, False, "2 renditions of live DASH"),
    ],
)
async def test_url_alone_is_enough(running, streams, path, is_live, has_timeline, played):
    streams.is_live, streams.has_timeline = is_live, has_timeline
    lines = await findings((await running.start("pune")).member.public + path)
    assert faults(lines) == []
    assert has(
        "\n".join(lines), f"ok playback: Played {played}", "note cluster: The default admin port does not"
    )


@pytest.mark.parametrize("entry", [HLS, DASH, f"/v1/route{HLS}", f"/v1/route?path={HLS}"])
async def test_cluster_is_played_although_another_cdn_has_a_share(running, recording, tmp_path, entry):
    node = await running.start("pune", **all_at_another_cdn(tmp_path))
    lines = await findings(node.member.public + entry)
    assert faults(lines) == []
    assert has("\n".join(lines), "Played 2 renditions", "is a hit")


@pytest.mark.parametrize("path", [HLS, DASH])
async def test_stopped_encoder(running, streams, path):
    streams.stopped_at = time.time()
    fault = await only_fault((await running.start("pune")).member.public + path)
    assert has(fault, "problem playback", "no new segment in 5 s", "encoder")


@pytest.mark.parametrize(
    ("path", "ahead_s", "text"), [(HLS, 600, "10 minutes ahead of"), (DASH, -3 * 3600, "3 hours behind")]
)
async def test_wrong_clock_of_the_encoder(running, streams, path, ahead_s, text):
    streams.ahead_s = ahead_s
    assert has(await only_fault((await running.start("pune")).member.public + path), "warning clocks", text)


async def test_segments_that_players_compute_from_the_time_are_missing(running, streams):
    streams.ahead_s, streams.has_timeline = -600, False
    lines = await findings((await running.start("pune")).member.public + DASH)
    assert has("\n".join(lines), "answers 404", "wrong clock of the encoder")


async def test_nodes_with_different_clocks(running, recording):
    running.ahead_s["delhi"] = 20
    pune, delhi = await running.start_nodes("pune", "delhi")
    fault = await only_fault(pune.member.public + HLS, pune.member.admin)
    assert has(fault, "problem clocks", "delhi is 20 s ahead of that of pune")
    assert has(await only_fault(delhi.member.public + HLS), "warning clocks", "20 s ahead of this machine")


async def test_origin_that_is_down_or_lacks_the_path(running, origin):
    base = (await running.start("pune")).member.public
    assert has(await only_fault(f"{base}/live/other.m3u8"), "problem origin", "404", "origin_path")
    origin.serve("/live/closed.m3u8", status=403)
    assert has(await only_fault(f"{base}/live/closed.m3u8"), "the origin refuses", "origin_headers_file")
    await origin.stop()
    assert has(await only_fault(base + HLS), "problem origin", "502", "nothing accepts a connection")


async def test_old_copies_hide_that_the_origin_is_down(running, origin, recording):
    recording.playlist_headers = {"Cache-Control": "max-age=0"}
    url = (await running.start("pune")).member.public + HLS
    await findings(url)
    await origin.stop()
    assert has(await only_fault(url), "warning origin", "is an old copy")


async def test_cluster_without_room(running):
    node = await running.start("pune", node__capacity="0")
    fault = await only_fault(f"{node.member.public}/v1/route?path={HLS}")
    assert has(fault, "problem cluster", "takes no viewer", "node.capacity")


async def test_member_that_has_failed(running, recording):
    pune, *_ = await running.start_nodes("pune", "delhi", "agra")
    await running.crash("agra")
    await until(lambda: len(pune.gossip.view().alive) == 2)
    assert has(await only_fault(pune.member.public + HLS, pune.member.admin), "warning cluster: agra is")


async def test_default_admin_port_of_another_cluster_is_not_used(running, recording):
    pune = await running.start("pune")
    other = await running.start("other", gossip__seeds="", public__advertise="http://127.0.0.1:1")
    lines = await findings(pune.member.public + HLS, other.member.admin, is_given=False)
    assert faults(lines) == []
    assert any("may be of another cluster" in line for line in lines)


async def test_steering_server_that_is_not_a_node(running, origin, recording):
    await ready(node := await running.start("pune", steering__enabled="true", steering__server=origin.url))
    assert has(
        await only_fault(node.member.public + HLS), "404 without a steering manifest", "steering.server"
    )
