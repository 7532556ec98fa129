"""During incidents, the first row of Match overview and the summary of the live page say how viewers are."""

import asyncio
import json
import logging
from contextlib import AsyncExitStack
from statistics import mean

import pytest

from edge.cli import top_data
from edge.public.signing.keys import new_key
from incidents.match import SCRAPE_S, STREAM, ZONES, Match
from incidents.replay import replayed
from needs import needs
from task_cluster import TaskCluster

pytestmark = needs("prometheus", "promtool")
with_and_without_cmcd = pytest.mark.parametrize("cmcd", ["headers", "off"])
log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

VIEWERS = 30
RED_WITHIN_S, INCIDENT_S = 30, 55
PAGE = {"EdgeViewersInTrouble"}


@pytest.fixture
async def match(http):
    async with AsyncExitStack() as stack:
        yield Match(TaskCluster(stack, http), stack)


@pytest.fixture
def check(match, http, tmp_path):
    async def check(event, expected, *, viewers_stall=True):
        """After a calm time, an event makes some panels red, which name some words. Returns the summary then."""
        await asyncio.sleep(12)
        calm, incident = await match.record(10), await match.record(INCIDENT_S, event)
        due = incident[RED_WITHIN_S // SCRAPE_S]
        await match.end()
        async with replayed(http, match.scrapes, tmp_path) as replay:
            assert [await replay.red(one) for one in calm] == [{}, {}]
            red = [await replay.red(one) for one in incident]
            shares = [(await replay.panel("In trouble", one))[0][0] for one in incident]
            pages = await replay.pages()
        stalled = mean(one.stalled for one in incident)
        first_s = next((SCRAPE_S * number for number, one in enumerate(red) if one), None)
        log.info("red after %s s; in trouble %.2f, stalled %.2f", first_s, mean(shares), stalled)
        log.info("%s", [(round(a, 2), round(b.stalled, 2)) for a, b in zip(shares, incident, strict=True)])
        for title, words in expected.items():
            assert words <= red[incident.index(due)][title], red
        assert pages == PAGE
        assert [one.summary["level"] for one in (*calm, due)] == ["ok", "ok", "critical"]
        if viewers_stall:
            assert stalled / 2 <= mean(shares) <= 2 * stalled
            assert stalled / 2 <= mean(one.summary["trouble"]["share"] for one in incident) <= 2 * stalled
        return due.summary

    return check


@pytest.fixture
def check_calm(match, http, tmp_path):
    async def check_calm(for_s, event):
        """Nothing is red during an event, and no alert pages."""
        scrapes = await match.record(for_s, event)
        await match.end()
        assert max(one.stalled for one in scrapes) == 0
        assert {one.summary["level"] for one in scrapes} == {"ok"}, [one.summary for one in scrapes]
        async with replayed(http, scrapes, tmp_path) as replay:
            assert [red for one in scrapes if (red := await replay.red(one))] == []
            assert await replay.pages() == set()
            return [(await replay.panel("Viewers", one))[0][0] for one in scrapes]

    return check_calm


async def write(file, text):
    file.with_suffix(".new").write_text(text)
    file.with_suffix(".new").replace(file)


def reasons(part):
    return [one["reason"] for one in part["reasons"]]


@pytest.mark.nightly
@with_and_without_cmcd
async def test_a_lost_machine_whose_viewers_stall(match, check, cmcd):
    await match.start()
    await match.arrive(VIEWERS, cmcd=cmcd)
    summary = await check(match.cluster.nodes["pune"].crash(), {"In trouble": set(), "Where": {"pune"}})
    assert [(one["zone"], one["troubled"], one["reason"]) for one in summary["places"]] == [
        ("pune", VIEWERS // 3, "unreachable")
    ]


@pytest.mark.nightly
@with_and_without_cmcd
async def test_a_frozen_origin_without_a_backup(match, check, cmcd):
    await match.start()
    await match.arrive(VIEWERS, cmcd=cmcd)
    summary = await check(
        match.freeze_encoder(), {"In trouble": set(), "Live streams": {"stuck"}, "Where": {"stuck"}}
    )
    assert summary["streams"]["stuck"] == [{"stream": STREAM, "zones": list(ZONES)}]
    assert summary["streams"]["level"] == "critical"


async def test_a_forgotten_tab_on_an_old_stream_makes_nothing_critical(match, http, tmp_path):
    await match.start()
    await match.arrive(1)
    scrapes = await match.record(INCIDENT_S, match.freeze_encoder())
    await match.end()
    assert any(one.summary["streams"]["stuck"] and one.summary["trouble"]["share"] == 1 for one in scrapes)
    assert {one.summary["level"] for one in scrapes} == {"ok", "warning"}
    async with replayed(http, scrapes, tmp_path) as replay:
        assert [red for one in scrapes if (red := await replay.red(one))] == []
        assert await replay.pages() == set()


async def test_viewers_beyond_a_partition_are_unknown(match, monkeypatch):
    await match.start()
    await match.arrive(9)
    await asyncio.sleep(12)
    with monkeypatch.context() as patch:
        match.separate("delhi", patch)
        during = await match.record(25)
    after = await match.record(15)
    assert {(one.stalled, one.summary["trouble"]["viewers"]) for one in during + after} == {(0, 0)}
    unknown = during[-1].summary["unknown"]
    assert (unknown["zones"], unknown["viewers"], unknown["missing"]) == (["mumbai", "pune"], 6, 6)
    assert during[-1].summary["level"] == "warning"
    assert (after[-1].summary["level"], after[-1].summary["unknown"]) == ("ok", None)


@pytest.mark.parametrize("has_fallback", [False, pytest.param(True, marks=pytest.mark.nightly)])
async def test_each_tile_agrees_with_edge_top_while_a_zone_is_cut_off(
    match, http, tmp_path, monkeypatch, has_fallback
):
    """Prometheus still reaches the oldest node, but its viewers and the other nodes do not."""
    await match.start(node_capacity=VIEWERS)
    await match.arrive(VIEWERS, has_fallback=has_fallback)
    await asyncio.sleep(12)
    match.separate("delhi", monkeypatch)
    await match.lose_load_balancer("delhi")
    if has_fallback:  # they load the page again
        await match.arrive(VIEWERS // 3, zones=ZONES[1:])
    scrapes = await match.record(INCIDENT_S)
    monsoon = await match.cluster.get("mumbai", "/v1/monsoon")
    await match.end()
    async with replayed(http, scrapes, tmp_path) as replay:
        for scrape in scrapes[1:]:
            view = scrape.views["mumbai"]
            head, viewers = top_data.build_snapshot(view, monsoon, None).head, view["viewers"]
            expected = {
                "Viewers": [head.streams],
                "Load": [pytest.approx(head.ratio)],
                "Nodes alive": [2, 1],
                "In trouble": [viewers["trouble"]["share"]],
                "Refused": [viewers["refused"]["share"]],
                "Where": [place["share"] for place in viewers["places"]] or [0],
                "Live streams": [len(viewers["streams"]["advancing"])],
                "Capped": [viewers["capped"]["viewers"]],
                "Unknown": [0, 0],
            }
            assert {
                title: [value for value, _ in await replay.panel(title, scrape)] for title in expected
            } == expected
        assert await replay.pages() == (set() if has_fallback else PAGE)
    assert viewers["trouble"]["viewers"] == (0 if has_fallback else VIEWERS // 3)
    assert head.capacity == 2 * VIEWERS


async def test_viewers_under_a_cap_show_at_other_nodes(match):
    await match.start()
    await match.arrive(6)
    match.cluster.nodes["pune"].node.monsoon.order_override({"scope": "zone", "name": "pune", "level": 1})
    _, scrape = await match.record(10)
    capped = scrape.summary["capped"]
    assert (scrape.summary["level"], capped["viewers"], capped["share"]) == ("warning", 2, 0.3333)
    assert [(one["zone"], one["kbps"], one["reason"]) for one in capped["caps"]] == [
        ("pune", 800, "override")
    ]
    assert 'edge_viewers_capped{isp="",reason="override",zone="pune"} 2' in scrape.metrics["pune"]
    match.cluster.nodes["pune"].node.monsoon.order_override({"scope": "zone", "name": "pune", "level": None})
    _, scrape = await match.record(10)
    assert (scrape.summary["level"], scrape.summary["capped"]["caps"]) == ("ok", [])


@pytest.mark.nightly
@with_and_without_cmcd
async def test_a_thin_uplink(match, check, cmcd):
    async def thin():
        match.uplink_kbps = 100  # one copy of the lowest rendition needs about 230

    await match.start()
    await match.arrive(VIEWERS, cmcd=cmcd)
    await check(thin(), {"In trouble": set(), "Where": set()})


@pytest.mark.nightly
async def test_most_viewers_play_on_if_the_uplink_carries_one_copy(match):
    await match.start()
    await match.arrive(VIEWERS)
    await asyncio.sleep(22)
    match.uplink_kbps = 400  # for three nodes, each of which needs about 230
    scrapes = await match.record(INCIDENT_S)
    assert mean(one.stalled for one in scrapes[RED_WITHIN_S // SCRAPE_S :]) < 1 / 3


async def test_wrong_signing_keys(match, check, tmp_path):
    signer, keys = tmp_path / "signer.json", tmp_path / "keys.json"
    right, wrong = (json.dumps({"keys": [new_key("HS256")]}) for _ in range(2))
    await asyncio.gather(write(signer, right), write(keys, right))
    await match.start(signing_keys_file=keys, signing_required_prefixes="/live/")
    await match.arrive(VIEWERS, key_file=str(signer))
    summary = await check(write(keys, wrong), {"Refused": {"token_key"}, "In trouble": set()})
    assert reasons(summary["refused"]) == ["token_key"]
    assert summary["refused"]["viewers"] == VIEWERS  # although each has tried several times


@pytest.mark.nightly
async def test_a_wrong_country_rule(match, check, tmp_path):
    services, places = tmp_path / "services.toml", tmp_path / "places.csv"
    rule = '[[services]]\nname = "match"\npaths = ["/live/"]\nallow = ["{}"]\n'
    await asyncio.gather(
        write(services, rule.format("IN")), write(places, "network,country\n127.0.0.0/8,IN\n")
    )
    await match.start(cache_services_file=services, routing_places_file=places)
    await match.arrive(VIEWERS, cmcd="off")
    summary = await check(write(services, rule.format("ID")), {"Refused": {"country"}, "In trouble": set()})
    assert reasons(summary["refused"]) == ["country"]


@pytest.mark.nightly
async def test_a_full_cluster(match, check):
    await match.start(node_capacity=VIEWERS // 2)
    await match.arrive(VIEWERS)
    summary = await check(match.arrive(3 * VIEWERS, over_s=45), {"Refused": {"full"}}, viewers_stall=False)
    assert summary["trouble"]["viewers"] == 0


@pytest.mark.nightly
async def test_viewers_who_stop_at_once_are_shown_apart_and_page_nobody(match, http, tmp_path):
    """They may have lost their load balancer, or have been a load test."""
    await match.start()
    await match.arrive(VIEWERS)
    await asyncio.sleep(12)
    scrapes = await match.record(INCIDENT_S, match.lose_load_balancer("mumbai"))
    await match.end()
    assert {one.summary["trouble"]["viewers"] for one in scrapes} == {0}
    for one in scrapes[4:]:
        silent = one.summary["silent"]
        assert (one.summary["level"], silent["zones"], silent["viewers"]) == (
            "warning",
            ["mumbai"],
            VIEWERS // 3,
        )
    async with replayed(http, scrapes, tmp_path) as replay:
        assert await replay.pages() == set()


@pytest.mark.nightly
async def test_a_flash_crowd_is_calm(match, check_calm):
    await match.start()
    await match.arrive(6, cmcd="off")
    viewers = await check_calm(40, match.arrive(90, over_s=10, cmcd="off"))
    assert viewers[-1] == 96


@pytest.mark.nightly
async def test_a_rolling_update_is_calm(match, check_calm):
    async def update():
        for zone in ZONES:
            await match.cluster.nodes[zone].stop()
            await match.start_node(zone)
            await asyncio.sleep(10)

    await match.start()
    await match.arrive(VIEWERS, has_fallback=True)
    await asyncio.sleep(20)
    assert (await check_calm(80, update()))[-1] == VIEWERS


@pytest.mark.nightly
async def test_a_lost_machine_whose_viewers_move_is_calm(match, check_calm):
    await match.start()
    await match.arrive(VIEWERS, has_fallback=True)
    await asyncio.sleep(12)
    assert (await check_calm(40, match.cluster.nodes["pune"].crash()))[-1] == VIEWERS
    assert not any(viewer.playback.stalls for viewer in match.viewers)  # not between two scrapes either


@pytest.mark.nightly
async def test_the_exodus_after_the_last_ball_is_calm(match, check_calm):
    await match.start()
    await match.arrive(90, cmcd="off")
    await asyncio.sleep(20)
    assert (await check_calm(55, match.leave(90, over_s=30)))[-1] == 0


@pytest.mark.nightly
async def test_the_end_of_a_stream_is_calm(match, check_calm):
    async def end():
        match.is_over = True
        await asyncio.sleep(4)
        await match.leave(VIEWERS, over_s=1)

    await match.start()
    await match.arrive(VIEWERS)
    await asyncio.sleep(20)
    assert (await check_calm(35, end()))[-1] == 0
