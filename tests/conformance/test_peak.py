"""A full cluster lowers bitrates before it refuses anybody, and a crowd leaves other zones their place."""

import asyncio
import itertools
import time
from collections import Counter
from functools import partial

import pytest

from conformance.conftest import BACKENDS
from conformance.peak import SETTINGS, MockAudience
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.state.overload.traffic import ServedNow
from programs import run_edge
from public.signing.signer import HOST, Signer
from public.stream import HLS, LOW, MAIN, MEDIA, MULTIVARIANT
from wait import until

DASH = "/live/main.mpd"
MPD = b"""<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period start="PT0S">
<AdaptationSet contentType="video"><Representation bandwidth="236000"/>
<Representation bandwidth="2936000"/></AdaptationSet>
<AdaptationSet contentType="audio"><Representation bandwidth="64000"/></AdaptationSet>
</Period></MPD>"""
_SESSIONS = itertools.count()


@pytest.fixture(autouse=True)
def _stream(origin):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    origin.serve(DASH, MPD, {"Cache-Control": "no-cache"})


async def begin(subject, target=MAIN):
    return await subject.get(target, CMCD_Session=f'sid="{next(_SESSIONS)}"')


@pytest.mark.parametrize("settings", [SETTINGS])
@pytest.mark.parametrize("path", [MAIN, DASH])
async def test_nobody_is_refused_until_the_lowest_rendition_does_not_fit(subject, path, monkeypatch):
    whole = (await begin(subject, path)).body
    mock = MockAudience(subject, monkeypatch)
    await mock.grow_to(87)
    await until(lambda: mock.overload.policy.cap_kbps == 300)
    assert (await begin(subject, path)).body == whole  # so that its player can rise later
    room = subject.node.serving.sessions.status()
    assert (room["capacity"], room["capacity_max"], room["binding_max"]) == (10, 88, "bandwidth")
    assert subject.node.monsoon.shortages[0].remedy == "bitrates are capped at 300 kbit/s"
    assert mock.overload.policy.admits_all
    shown = await run_edge("quality", "--admin", subject.node.member.admin)
    assert "88 fit at the lowest bitrate (limited by bandwidth)" in shown.output
    mock.viewers = 88
    answers = [await begin(subject, path) for _ in range(20)]
    assert {answer.status for answer in answers} == {503}
    assert len({answer.headers["Retry-After"] for answer in answers}) > 3


async def test_without_a_count_a_node_admits_any_number_and_caps_nobody(subject, monkeypatch):
    mock = MockAudience(subject, monkeypatch)
    mock.viewers = 40_000
    await until(lambda: mock.overload.judge.load.streams == 40_000)
    await asyncio.sleep(1.5)
    assert (await begin(subject)).status == 200
    assert (mock.overload.judge.bandwidth.kbps, subject.node.monsoon.shortages) == (None, [])


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [{"node__capacity": "40", "routing__trusted_proxies": "127.0.0.1"}])
@pytest.mark.parametrize(("path", "status"), [(LOW, 200), ("/live/7.m4s", 503), ("/live/no-suffix", 503)])
async def test_only_sessions_that_request_media_keep_a_node_full(subject, origin, path, status):
    origin.serve(path, MEDIA if path == LOW else b"media", HLS if path == LOW else {})
    for _ in range(4):
        await asyncio.sleep(3.6)
        for number in range(60):
            await subject.get(path, CMCD_Session=f'sid="s-{number}"', X_Forwarded_For=f"10.{number}.0.1")
    await asyncio.sleep(1)
    assert (await begin(subject)).status == status


@pytest.mark.parametrize("settings", [SETTINGS | {"node__capacity": "20"}, {"node__capacity": "20"}])
async def test_a_count_stays_a_limit_and_the_node_says_so(subject, monkeypatch, caplog):
    MockAudience(subject, monkeypatch).viewers = 20
    assert [(await begin(subject)).status for _ in range(2)] == [503, 503]
    assert caplog.text.count("viewers are refused because node.capacity is 20") == 1


@pytest.mark.parametrize(("enabled", "capacity_max"), [("true", 882), ("false", 0)])
async def test_the_second_capacity_has_three_digits_and_needs_caps(running, enabled, capacity_max):
    node = await running.start("pune", admission__kbps="321000", monsoon__enabled=enabled)
    overload = node.serving.overload
    overload.session_bitrates.add("10.0.0.1", (300, 3000), 0)
    report = partial(
        overload.judge.report, ServedNow(10, 30_000, 0), 0, level=0, is_failing=False, is_draining=False
    )
    report()
    node.monsoon.update()
    load = report()
    assert (load.capacity, load.capacity_max) == (100, capacity_max)


class TestWithTokens:
    @pytest.fixture
    def signer(self, tmp_path):
        return Signer(tmp_path)

    @pytest.fixture
    def settings(self, signer):
        return SETTINGS | {
            "signing__keys_file": str(signer.file),
            "signing__required_prefixes": "/live/",
            "signing__authority": HOST,
        }

    @pytest.mark.parametrize("path", [MAIN, DASH])
    async def test_as_many_get_in(self, subject, signer, path, monkeypatch):
        target = f"{path}?{TOKEN_FIELD}={signer.token()}"
        await begin(subject, target)
        mock = MockAudience(subject, monkeypatch)
        await mock.grow_to(87)
        assert [(await begin(subject, asked)).status for asked in (target, path)] == [200, 403]
        mock.viewers = 88
        assert (await begin(subject, target)).status == 503


class TestWithOverflowCdn:
    @pytest.fixture
    def settings(self, tmp_path):
        file = tmp_path / "services.toml"
        file.write_text(
            '[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com/"\nmax_mbps = 2\nviewer_kbps = 1000\n'
        )
        return SETTINGS | {"cache__services_file": str(file)}

    async def test_bitrates_fall_once_it_is_at_its_bound(self, subject, monkeypatch):
        await until(subject.has_services)
        await begin(subject)
        mock = MockAudience(subject, monkeypatch)
        await mock.grow_to(10)
        assert [(await begin(subject)).status for _ in range(4)] == [302, 302, 200, 200]
        await mock.grow_to(88)
        assert (await begin(subject)).status == 503


@pytest.mark.parametrize("backend", BACKENDS)
async def test_the_viewers_of_a_lost_node_get_in_at_a_lower_bitrate(
    backend, origin, running, http, tmp_path, monkeypatch
):
    settings = SETTINGS | {"cache__origin": origin.url}
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as subjects:
        await asyncio.gather(*map(begin, subjects))
        kept, lost = (MockAudience(subject, monkeypatch) for subject in subjects)
        await asyncio.gather(kept.grow_to(30), lost.grow_to(30))
        before_kbps = await until(lambda: kept.overload.policy.cap_kbps)
        await running.crash(lost.node.member.name)
        await until(lambda: len(kept.node.gossip.view().alive) == 1)
        await kept.grow_to(60)
        assert {(await begin(subjects[0])).status for _ in range(10)} == {200}
        await until(lambda: kept.overload.policy.cap_kbps < 0.6 * before_kbps)


@pytest.mark.parametrize("backend", BACKENDS)
async def test_a_crowd_gets_what_another_zone_can_spare(
    backend, origin, running, http, tmp_path, monkeypatch
):
    async def zones_at(*viewers):
        """Where a new viewer from each zone is sent; None: nowhere."""
        for mock, count in zip(mocks, viewers, strict=True):
            mock.viewers = count
        await until(
            lambda: (
                [(node.load.value.streams, node.load.value.capacity_max) for node in table().view.nodes]
                == [(count, 88) for count in viewers]
                and not table().pending
            )
        )
        asked.node.monsoon.update()
        return [await route(zone) for zone in zones]

    async def route(zone):
        answer = await begin(asked, f"/v1/route?path={MAIN}&zone={zone}")
        return by_url.get(answer.headers.get("Location", "").removesuffix(MAIN))

    def table():
        return asked.node.serving.routes.router.table(time.monotonic())

    zones = ("mumbai", "pune")
    settings = SETTINGS | {"cache__origin": origin.url}
    async with started_zone(
        backend, running, http, tmp_path, ["127.0.0.1"] * 2, zones=zones, **settings
    ) as subjects:
        asked = subjects[0]
        by_url = {subject.url: zone for subject, zone in zip(subjects, zones, strict=True)}
        await asyncio.gather(*map(begin, subjects))
        mocks = [MockAudience(subject, monkeypatch) for subject in subjects]
        assert await zones_at(40, 20) == ["pune", "pune"]
        assert await zones_at(40, 36) == ["mumbai", "pune"]
        assert await zones_at(88, 85) == [None, "pune"]
        assert Counter([await route("mumbai") for _ in range(30)]) == {None: 30}
        await asyncio.sleep(2 * table().max_age_s)
        assert await route("pune") == "pune"


@pytest.mark.parametrize("backend", BACKENDS)
@pytest.mark.parametrize("path", [MAIN, f"/v1/route{MAIN}"])
async def test_a_cluster_with_far_too_many_viewers_admits_nobody(
    backend, path, origin, running, http, tmp_path, monkeypatch
):
    settings = SETTINGS | {"cache__origin": origin.url}
    async with started_zone(
        backend, running, http, tmp_path, ["127.0.0.1"] * 2, zones=("mumbai", "pune"), **settings
    ) as subjects:
        await asyncio.gather(*map(begin, subjects))
        await asyncio.gather(*(MockAudience(subject, monkeypatch).grow_to(180) for subject in subjects))
        await until(lambda: all(node.level >= 3 for node in subjects[0].node.gossip.view().nodes))
        assert {(await begin(subjects[0], path)).status for _ in range(10)} == {503}
