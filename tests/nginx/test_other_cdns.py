"""Crowds beside other CDNs get the same answers from both backends. With nginx, the main process decides for few."""

import asyncio
import time
from collections import Counter

import pytest

from edge.config import TOKEN_FIELD, MonsoonConfig
from edge.decide.overload.policy import policy_for_level
from edge.decide.routing.cdns import Need
from edge.decide.routing.shards import hash_fraction
from edge.http.explain import EXPLAIN
from edge.public.routing.cdns import CdnRedirects
from edge.public.signing.container import claim_for_uri
from leaks.derived_tokens import CDN, read_token
from needs import needs
from nginx.site import MPD, Site, nodes_for_viewers, reported, signing
from programs import run_edge
from public.signing.signer import HOST, Signer
from public.stream import HLS, MAIN, MULTIVARIANT
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]

CROWD = 400
DASH = "/live/main.mpd"
ENTRIES = [f"{MAIN}?", f"/v1/route{MAIN}?", f"/v1/route?path={MAIN}&"]


class Beside:
    """A node beside a CDN."""

    def __init__(self, site, running, folder):
        self.site = site
        self.decided = set()  # viewers for whom the main process has looked for a CDN
        self._running = running
        self._file = folder / "services.toml"

    async def start(self, cdn, **settings):
        """`cdn` has further lines of the services file."""
        site = self.site
        self._file.write_text(f'[[cdns]]\nname = "other"\nurl = "{CDN}"\n{cdn}')
        site.settings |= {"cache__services_file": str(self._file), "node__capacity": "100000", **settings}
        if site.settings["cache__backend"] == "nginx":
            await site.start_nginx()
        settings = dict(site.settings)
        self.node = await self._running.start(settings.pop("node__name"), **settings)
        await until(lambda: self.node.backend.recorded and nodes_for_viewers(self.node))
        [self.state] = self.node.cdns.selector.states

    async def fill(self):
        """Use up a capacity of one viewer."""
        await until(lambda: self.ask("first", MAIN))
        await until(lambda: self.node.gossip.view().me.load.value.streams == 1)
        self.node.serving.routes.router.refresh()

    async def ask(self, viewer, target, **fields):
        return await self.site.get(target, CMCD_Session=f'sid="{viewer}"', **fields)

    async def crowd(self, target_of, fields_of=lambda _: {}):
        """The answers to viewers 0, 1 and so on, of whom twenty ask at once."""
        answers = []
        for first in range(0, CROWD, 20):
            numbers = range(first, first + 20)
            answers += await asyncio.gather(*(self.ask(n, target_of(n), **fields_of(n)) for n in numbers))
        await reported(self.node)
        return answers

    def assert_few_decisions(self):
        assert 0 < len(self.decided) <= (CROWD / 3 if self.node.serving.front else CROWD + 1)


@pytest.fixture(params=["nginx", "embedded"])
async def beside(request, origin, http, running, tmp_path, monkeypatch):
    origin.serve(MAIN, MULTIVARIANT, HLS | {"Cache-Control": "max-age=60"})
    origin.serve(DASH, MPD, {"Content-Type": "application/dash+xml", "Cache-Control": "max-age=60"})
    site = Site(tmp_path / "shared", origin.url, http, cache__backend=request.param)
    beside = Beside(site, running, tmp_path)
    find = CdnRedirects.find

    def recording_find(self, need, asking):
        beside.decided.add(asking.viewer)
        return find(self, need, asking)

    monkeypatch.setattr(CdnRedirects, "find", recording_find)
    yield beside
    await site.stop_nginx()


def at_cdn(answers):
    """The URLs at the CDN, by the number of the viewer."""
    urls = {number: answer.headers.get("Location", "") for number, answer in enumerate(answers)}
    return {number: url for number, url in urls.items() if url.startswith(CDN)}


@pytest.mark.parametrize("entry", [*ENTRIES, f"{DASH}?"])
async def test_each_viewer_of_a_share_gets_their_own_url_and_the_others_stay(beside, entry):
    await beside.start('role = "share"\npercent = 50\n', steering__enabled="true", steering__shards="4")
    answers = await beside.crowd(
        lambda n: f"{entry}CMCD=sid%3D%22{n}%22", lambda n: {} if n % 10 else {EXPLAIN: "1"}
    )
    share = [n for n in range(CROWD) if n % 10 and hash_fraction(f"cdn {n}") < 0.5]
    path = DASH if DASH in entry else MAIN
    assert at_cdn(answers) == {n: f"{CDN}{path}?CMCD=sid%3D%22{n}%22" for n in share}
    assert {answer.status for answer in answers} <= {200, 302}
    assert beside.state.sent[Need.SHARE] == len(share)
    beside.assert_few_decisions()


async def test_viewer_who_is_watching_stays_when_the_share_returns(beside):
    await beside.start('role = "share"\npercent = 100\n')
    beside.state.failed_in_row = 2
    assert (await beside.ask("early", DASH)).status == 200
    beside.state.failed_in_row = 0
    beside.node.serving.on_event()
    statuses = [(await beside.ask(viewer, DASH)).status for viewer in ("early", "a", "early", "b")]
    assert statuses == [200, 302, 200, 302]


@pytest.mark.parametrize("entry", ENTRIES)
async def test_overflow_is_counted_for_each_viewer(beside, entry):
    await beside.start("max_mbps = 50_000\n", node__capacity="1")
    await beside.fill()
    assert len(at_cdn(await beside.crowd(lambda _: entry))) == CROWD
    assert beside.state.sent[Need.OVERFLOW] == beside.state.viewers(time.monotonic()) == CROWD
    beside.assert_few_decisions()


async def test_bound_holds_and_viewers_within_it_may_come_again(beside):
    await beside.start("max_mbps = 100\nviewer_kbps = 1000\n", node__capacity="1")
    await beside.fill()
    sent = set()
    rounds = 0
    while len(sent) < 100:  # room that was kept for followers is free after a moment
        rounds += 1
        assert rounds < 200
        now_sent = at_cdn(await beside.crowd(lambda _: MAIN)).keys()
        assert sent <= now_sent
        sent = set(now_sent)
    beside.node.serving.on_event()  # ends all leases
    beside.decided.clear()
    full = beside.state.missed["full"]
    answers = await beside.crowd(lambda _: MAIN)
    assert at_cdn(answers).keys() == sent
    assert Counter(answer.status for answer in answers) == {302: 100, 503: CROWD - 100}
    assert beside.state.missed["full"] - full == CROWD - 100
    assert beside.node.serving.routes.refused == beside.state.missed["full"]
    beside.assert_few_decisions()


async def test_followers_get_a_changed_url_and_none_after_a_drain(beside):
    await beside.start('role = "share"\npercent = 100\n')
    admin = f"--admin={beside.node.member.admin}"
    assert len(at_cdn(await beside.crowd(lambda _: MAIN))) == CROWD
    assert (await run_edge("cdns", "add", "other", f"--url={CDN}/new", admin)).exit_code == 0
    assert list(at_cdn(await beside.crowd(lambda _: MAIN)).values()) == [f"{CDN}/new{MAIN}"] * CROWD
    assert (await run_edge("cdns", "drain", "other", admin)).exit_code == 0
    assert not at_cdn(await beside.crowd(lambda _: MAIN))


async def test_degraded_node_sends_a_crowd_to_the_cdn(beside):
    await beside.start("", node__capacity="1")
    await beside.fill()
    beside.node.serving.overload.policy = policy_for_level(4, MonsoonConfig())
    beside.node.serving.on_event()
    assert len(at_cdn(await beside.crowd(lambda _: MAIN))) == beside.state.sent[Need.OVERFLOW] == CROWD
    beside.assert_few_decisions()


@pytest.mark.parametrize("entry", ENTRIES)
async def test_token_for_the_cdn_allows_no_more_than_that_of_each_viewer(beside, tmp_path, entry):
    signer = Signer(tmp_path)
    (key_file := tmp_path / "cdn.key").write_text("ab" * 16)
    cdn = f'role = "share"\npercent = 100\nsigning = "akamai"\nsigning_key_file = "{key_file}"\n'
    await beside.start(cdn, **signing(signer))
    expires = int(time.time()) + 600
    kinds = [{}, {"cdniuc": claim_for_uri(HOST + MAIN)}, {"sub": "thief"}, {}]
    await beside.node.revoker.order({"subscribers": ["thief"]})
    tokens = [signer.token(exp=expires + n, **kinds[n % 4]) for n in range(CROWD)]
    answers = await beside.crowd(lambda n: f"{entry}{TOKEN_FIELD}={tokens[n]}")
    urls = at_cdn(answers)
    assert {n: read_token(url)[2] - expires for n, url in urls.items()} == {
        n: n for n in range(CROWD) if not kinds[n % 4]
    }
    assert not any(TOKEN_FIELD in url for url in urls.values())
    # `/v1/route` checks no token for the nodes, so the revoked ones come as far as the CDN.
    assert beside.state.missed["denied"] == CROWD / (2 if "path=" in entry else 4)
    beside.assert_few_decisions()


async def test_open_cdn_gets_no_viewer_of_a_paid_stream(beside, tmp_path):
    signer = Signer(tmp_path)
    await beside.start('role = "share"\npercent = 100\n', **signing(signer))
    answers = await beside.crowd(lambda n: f"{MAIN}?{TOKEN_FIELD}={signer.token(sub=str(n))}")
    assert {answer.status for answer in answers} == {200}
    assert beside.state.missed["denied"] == CROWD
    beside.assert_few_decisions()


async def test_excluded_viewers_follow_nobody_to_the_cdn(beside):
    service = '[[services]]\nname = "live"\npaths = ["/live/"]\nallow = ["1.0.0.0/8"]\n'
    cdn = f'role = "share"\npercent = 100\nchecks_access = true\n{service}'
    await beside.start(cdn, routing__trusted_proxies="127.0.0.1")
    answers = await beside.crowd(
        lambda _: ENTRIES[2], lambda n: {"X_Forwarded_For": f"{1 + n % 2}.0.0.{n // 2}"}
    )
    assert list(at_cdn(answers)) == list(range(0, CROWD, 2))
    beside.assert_few_decisions()
