"""A session outlasts its short Akamai token, but not its set time, a revocation or its key."""

import asyncio
import html
import math
import re
import time
from contextlib import AsyncExitStack
from itertools import product
from urllib.parse import quote, urljoin

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from yarl import URL

from conformance.conftest import BACKENDS
from conformance.paid import write_services
from conformance.proxies import SpreadingProxy
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.http.wrapped_tokens import WRAPPED, unwrap
from edge.model import ConfigError
from http_client import fetch
from leaks.catalogue import ENTRIES, FORMATS, MPD, PERIOD, Catalogue, play, uris_in
from leaks.derived_tokens import CDN, read_token
from public.signing.logins import EscapingAkamai
from wait import until

LIFETIME_S, SESSION_S = 3, 3600
HLS, DASH, SEGMENT = "/live/match/main.m3u8", "/live/match/main.mpd", "/live/match/1.m4s"
STREAMS = (HLS, DASH, "/live/match/absolute.mpd")
ROUTINGS = ("two zones", "two zones, steered", "zone address", "zone address, steered")


async def serve_match(request):
    """A new segment each second."""
    first, text = int(time.time()), "media"
    if request.path == HLS:
        text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv.m3u8\n"
    elif request.path.endswith(".m3u8"):
        text = f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:{first}\n"
        text += "".join(f"#EXTINF:1,\n{number}.m4s\n" for number in range(first, first + 6))
    elif request.path.endswith(".mpd"):
        text = MPD.format("dynamic", PERIOD.format("", at="" if request.path == DASH else "/live/match/"))
    return web.Response(text=text, headers={"Cache-Control": f"max-age={600 if text == 'media' else 1}"})


class NodesWithLogin:
    """Two nodes, and the login service."""

    def __init__(self, http, folder):
        self.login, self.nodes = EscapingAkamai(folder), []
        self.end = 0  # of the latest token
        self._http, self._folder = http, folder

    def write_services(self, session_s, more=""):
        rules = f"{self.login.rules}signing_session_s = {session_s}\n{more}"
        return write_services(self._folder, f'[[services]]\nname = "tv"\npaths = ["/live/"]\n{rules}')

    def token(self, scope="/live/match/*", **options):
        self.end = math.ceil(time.time()) + LIFETIME_S
        return self.login.token(scope, exp=self.end, **options)

    def url(self, path, token, entry=ENTRIES[0]):
        return self.nodes[0].node.member.viewer_url + entry.format(path=path, quoted=quote(path)) + token

    async def wait_for_expiry(self, more_s=0):
        await asyncio.sleep(self.end + more_s + 0.1 - time.time())

    async def load(self, url):
        """The URL after redirects, and the body."""
        async with self._http.get(URL(url, encoded=True)) as response:
            body = await response.read()
            assert response.status == 200, (url, body)
            return str(response.url), body

    def at_each_node(self, url):
        return [one.url + re.sub("^http://[^/]+", "", url) for one in self.nodes]

    async def statuses(self, *urls, **headers):
        urls = [URL(one, encoded=True) for url in urls for one in self.at_each_node(url)]
        return {(await fetch(self._http, one, headers=headers)).status for one in urls}

    async def until_refused(self, *urls):
        async def is_refused():
            return await self.statuses(*urls) == {403}

        await until(is_refused, every_s=0.1)

    async def watch(self, path, token, entry=ENTRIES[0]):
        player = Player(self, self.url(path, token, entry))
        await player.reload()
        return player


class Player:
    """Reloads a media playlist, or an MPD at its Location. It keeps no cookies."""

    def __init__(self, cluster, url):
        self.playlist, self.segment = url, ""
        self._cluster, self._uris = cluster, {}

    async def reload(self):
        url, body = await self._cluster.load(self.playlist)
        found, text = uris_in(url, body, {}), body.decode()
        if "#EXT-X-STREAM-INF" in text:
            self.playlist = next(one for one in found if "v.m3u8" in one)
            await self.reload()
            return
        if location := re.search("<Location>([^<]+)", text):
            self.playlist = urljoin(url, html.unescape(location[1]))
        for line in re.finditer(r"(?m)^\S*?(\d+)\.m4s.*", text):
            assert self._uris.setdefault(line[1], line[0]) == line[0], "the URI of a segment has changed"
        self.segment = found[-1]
        assert (await self._cluster.load(self.segment))[1] == b"media"

    @property
    def token(self):
        return WRAPPED.search(self.segment)[0]


@pytest.fixture(params=BACKENDS)
async def start(request, origin, running, http, tmp_path):
    origin.otherwise = serve_match
    async with AsyncExitStack() as stack:

        async def start(routing=ROUTINGS[0], session_s=SESSION_S, more=""):
            cluster, proxy = NodesWithLogin(http, tmp_path), SpreadingProxy(http, "")
            settings = {
                "cache__origin": origin.url,
                "cache__services_file": cluster.write_services(session_s, more),
                "signing__leeway_s": "0",
                "steering__enabled": str("steered" in routing).lower(),
                "routing__trusted_proxies": "127.0.0.1",
                "monsoon__enabled": "false",
                "admission__enabled": "false",  # a busy machine would refuse the viewer
            }
            if "zone address" in routing:
                server = await stack.enter_async_context(RawTestServer(proxy, host="127.0.0.1"))
                settings["public__zone_advertise"] = f"http://127.0.0.1:{server.port}"
            else:
                settings["zones"] = ("west", "north")
            nodes = started_zone(request.param, running, http, tmp_path, ["127.0.0.1"] * 2, **settings)
            cluster.nodes = await stack.enter_async_context(nodes)
            proxy.node_urls = [one.url for one in cluster.nodes]
            return cluster

        yield start


@pytest.mark.worker_processes
@pytest.mark.nightly(but="embedded-two zones, steered")
@pytest.mark.parametrize("routing", ROUTINGS)
async def test_match_of_ten_lifetimes_plays_until_a_revocation(start, routing, speed_limit):
    cluster = await start(routing)
    players = [
        await cluster.watch(path, cluster.token(sub="alice"), entry)
        for path, entry in product(STREAMS, ENTRIES)
    ]
    other = await cluster.watch(HLS, cluster.token(sub="bob"))
    for lifetime in range(10):
        await cluster.wait_for_expiry(lifetime * LIFETIME_S)
        for one in players:
            one.playlist = cluster.at_each_node(one.playlist)[lifetime % 2]
            await one.reload()
    urls = [url for one in players for url in (one.playlist, one.segment)]
    assert await cluster.statuses(*urls) == {200}
    began = time.monotonic()
    await cluster.nodes[1].node.revoker.order({"subscribers": ["alice"]})
    await cluster.until_refused(*urls)
    speed_limit(time.monotonic() - began, 2)
    await other.reload()


@pytest.mark.nightly(but="embedded-zone address, steered")
@pytest.mark.parametrize("routing", ROUTINGS)
async def test_session_gets_every_byte_after_its_token_has_expired(start, routing, origin, http):
    catalogue, cluster, begun = Catalogue(origin, ""), await start(routing), []
    for (form, name), entry in product(FORMATS.items(), ENTRIES):
        url = cluster.url(f"/live/{form}/{name}", cluster.token(f"/live/{form}/*"), entry)
        begun.append((form, await cluster.load(url)))
    await cluster.wait_for_expiry()
    for form, document in begun:
        assert await play(http, document[0], {}, loaded=document[1]) == catalogue.media[form], document


async def test_only_the_session_goes_on_and_its_first_token_revokes_it(start):
    cluster = await start()
    player = await cluster.watch(HLS, token := cluster.token())
    assert ("/edge-token=" in player.segment) == (cluster.nodes[0].backend == "nginx")
    session = f"{TOKEN_FIELD}={player.token}"
    await cluster.statuses(f"{SEGMENT}?{token}")  # nginx stores this answer, and the next ones
    await cluster.wait_for_expiry()
    assert await cluster.statuses(player.segment, f"{SEGMENT}?{token}&{session}") == {200}
    await cluster.statuses(SEGMENT, Cookie=unwrap(player.token)[1])
    expired = [cluster.url(path, token, entry) for path, entry in product((HLS, DASH, SEGMENT), ENTRIES)]
    assert await cluster.statuses(*expired, f"/live/other/1.m4s?{session}") == {403}
    assert await cluster.statuses(SEGMENT, Cookie=token) == {403}
    await cluster.nodes[0].node.revoker.order({"tokens": [token]})
    await cluster.until_refused(player.playlist, player.segment, f"{SEGMENT}?{token}&{session}")


@pytest.mark.nightly(but="embedded")
async def test_session_cannot_renew_itself(start):
    cluster = await start(session_s=4)
    first = await cluster.watch(HLS, cluster.token())
    await cluster.wait_for_expiry()
    again = [await cluster.watch(path, f"{TOKEN_FIELD}={first.token}") for path in STREAMS]
    assert {one.token for one in again} == {first.token}
    await cluster.wait_for_expiry(4)
    for one in (first, *again):
        assert await cluster.statuses(one.playlist, one.segment) == {403}


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("removed", ["key", "setting"])
async def test_session_ends_without_its_key_or_setting(start, removed):
    cluster = await start()
    player = await cluster.watch(HLS, cluster.token())
    await cluster.wait_for_expiry()
    await player.reload()
    if removed == "key":
        cluster.login.file.write_text("ab" * 12)
    else:
        cluster.write_services(0)
    await cluster.until_refused(player.playlist, player.segment)


@pytest.mark.nightly(but="embedded")
async def test_running_viewers_keep_their_uris_when_sessions_are_turned_on(start):
    cluster = await start(session_s=0)
    players = [await cluster.watch(one, cluster.login.token()) for one in (HLS, "/live/match/v.m3u8")]
    tokens = [one.token for one in players]
    cluster.write_services(SESSION_S)
    tables = [one.node.serving.services for one in cluster.nodes]
    await until(lambda: all(one.table.named("tv").signing_session_s for one in tables))
    for one in players:
        await one.reload()
    assert [one.token for one in players] == tokens


@pytest.mark.parametrize("start", ["embedded"], indirect=True)
async def test_revocation_lasts_as_long_as_a_session_can(start):
    cluster, day_s, now = await start(session_s=86_400), 86_400, int(time.time())
    for order, token_end in (
        ({"tokens": [cluster.login.token(exp=now + 3 * day_s)]}, now + 3 * day_s),
        ({"tokens": ["0" * 16]}, now + day_s),
        ({"subscribers": ["alice"]}, now + day_s),
    ):
        assert (await cluster.nodes[0].node.revoker.order(order))["until"] >= token_end + day_s


@pytest.mark.nightly(but="embedded")
async def test_viewers_with_the_same_data_are_not_one_subscriber(start):
    cluster = await start(more="signing_ignore_data = true\n")
    nameless = await cluster.watch(HLS, token := cluster.token(payload="app"))
    alice, revoker = await cluster.watch(HLS, cluster.token(sub="alice")), cluster.nodes[0].node.revoker
    with pytest.raises(ConfigError, match="names no subscriber"):
        await revoker.order({"subscribers": [token]})
    await revoker.order({"subscribers": ["app", alice.segment]})
    await cluster.until_refused(alice.segment)
    await nameless.reload()


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("signing", ["none", "akamai"])
async def test_other_cdn_gets_a_token_that_it_accepts_and_that_ends_with_the_session(
    start, signing, tmp_path, http
):
    cluster = await start(session_s=600)
    (tmp_path / "cdn.key").write_text("ab" * 16)
    cdn = f'[[cdns]]\nname = "other"\nurl = "{CDN}"\nrole = "share"\npercent = 100\nsigning = "{signing}"\n'
    cdn += f'signing_key_file = "{tmp_path}/cdn.key"\n' if signing != "none" else "checks_access = true\n"
    short = await cluster.watch(HLS, cluster.token())
    long = await cluster.watch(HLS, token := cluster.login.token(exp=cluster.end + 100))
    cluster.write_services(600, cdn)

    async def location(query):
        url, headers = URL(cluster.url(HLS, query), encoded=True), {"User-Agent": f"new {time.time()}"}
        answer = await fetch(http, url, headers=headers, allow_redirects=False)
        assert answer.status in (200, 302)
        return answer.headers.get("Location")

    at_start = await until(lambda: location(token), every_s=0.1)
    await cluster.wait_for_expiry()
    assert await location(f"{TOKEN_FIELD}={long.token}") == at_start
    after_expiry = await location(f"{TOKEN_FIELD}={short.token}")
    if signing == "none":
        assert (at_start, after_expiry) == (f"{CDN}{HLS}?{token}", None)
    else:
        assert read_token(at_start)[1:] == (["/live/match/*"], cluster.end + 700)
        assert read_token(after_expiry)[1:] == (["/live/match/*"], cluster.end + 600)
        assert TOKEN_FIELD not in after_expiry
