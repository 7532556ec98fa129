"""Purges reach other CDNs. `MockCdn` stands for their APIs; no real one is asked."""

import asyncio
import time
from email.utils import formatdate

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from edge.cache.purge import Purge
from edge.config.cdns import Cdn
from edge.config.services import Service, ServiceTable
from edge.node.orders import cdn_purges
from edge.node.orders.cdn_requests import UnsupportedError, concerns, purge_request
from http_client import metric_lines
from programs import run_edge
from wait import until

SERVICES = '[[services]]\nname = "live"\nhosts = ["live.example.com"]\n'


class MockCdn:
    """Notes the purges that it gets, and answers with the next status."""

    def __init__(self):
        self.requests = []
        self.statuses = []
        self.times = []
        self.headers = {}
        self.server = RawTestServer(self._answer, host="127.0.0.1")

    async def _answer(self, request):
        names = ("Authorization", "Fastly-Key", "Fastly-Soft-Purge")
        headers = {name: request.headers[name] for name in names if name in request.headers}
        self.requests.append((request.method, request.rel_url.raw_path_qs, headers))
        self.times.append(time.monotonic())
        return web.Response(status=self.statuses.pop(0) if self.statuses else 200, headers=self.headers)


@pytest.fixture
async def mock_cdn():
    mock = MockCdn()
    async with mock.server:
        yield mock


@pytest.fixture
def file(mock_cdn, tmp_path):
    """A services file whose CDN is the mock."""
    (tmp_path / "token").write_text("secret\n")

    def write(fields, covers=("queries", "prefixes", "tags")):
        path, url = tmp_path / "services.toml", str(mock_cdn.server.make_url("")).rstrip("/")
        text = f'{SERVICES}[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com/edge"\npurge_url = "{url}"\n'
        path.write_text(
            f'{text}purge_token_file = "{tmp_path}/token"\npurge_covers = {list(covers)}\n{fields}\n'
        )
        return str(path)

    return write


@pytest.mark.parametrize(
    ("kind", "purge", "expected"),
    [
        ("http", {"url": "/a.m3u8?b=1"}, ("PURGE", "/a.m3u8?b=1", {"Authorization": "Bearer secret"})),
        ("http", {"prefix": "/a/ except /a/b/"}, ("PURGE", "/a/*", {"Authorization": "Bearer secret"})),
        ("http", {"prefix": "/@live/a/"}, ("PURGE", "/a/*", {"Authorization": "Bearer secret"})),
        (
            "fastly",
            {"url": "/a.m3u8"},
            ("POST", "/purge/cdn.example.com/edge/a.m3u8", {"Fastly-Key": "secret"}),
        ),
        (
            "fastly",
            {"tag": "match/7", "soft": True},
            ("POST", "/service/S1/purge/match%2F7", {"Fastly-Key": "secret", "Fastly-Soft-Purge": "1"}),
        ),
        ("fastly", {"prefix": "/"}, ("POST", "/service/S1/purge_all", {"Fastly-Key": "secret"})),
    ],
)
async def test_one_node_passes_a_purge_on(running, mock_cdn, file, kind, purge, expected):
    path = file(f'purge = "{kind}"' + ('\nfastly_service = "S1"' if kind == "fastly" else ""))
    pune, agra = await running.start_nodes("pune", "agra", cache__services_file=path)
    event = await pune.events.create_purge(purge)
    await until(lambda: pune.cdn_purges.results["backup", "done"])
    await until(lambda: any(one["key"] == event["key"] for one in agra.events.to_json()))
    await asyncio.sleep(0.2)  # in which the other node could send it too
    assert mock_cdn.requests == [expected]


async def edge_purge(node, *arguments):
    result = await run_edge("purge", "--wait", f"--admin={node.member.admin}", *arguments)
    return result.exit_code, next(line for line in result.stdout.splitlines() if line.startswith("CDN"))


@pytest.mark.sim
async def test_command_reports_the_outcome_at_the_cdn(running, mock_cdn, file, http):
    pune = await running.start("pune", cache__services_file=file('purge = "http"'))
    mock_cdn.statuses = [503, 429]
    assert await edge_purge(pune, "--url=/a") == (0, "CDN backup: purged")
    assert len(mock_cdn.requests) == 3
    mock_cdn.statuses = [403]
    assert await edge_purge(pune, "--url=/b") == (1, "CDN backup: not purged (status 403)")
    assert await edge_purge(pune, "--tag=c") == (1, "CDN backup: not purged (it cannot purge by tag)")
    mock_cdn.statuses = [500] * 100
    pending = "CDN backup: not purged yet; the cluster keeps trying (status 500)"
    assert await edge_purge(pune, "--url=/d", "--wait=1") == (1, pending)
    assert {
        'edge_cdn_purges_total{cdn="backup",outcome="failed"} 1.0',
        'edge_cdn_purges_total{cdn="backup",outcome="dropped"} 0.0',
        'edge_cdn_purges_pending{cdn="backup"} 1.0',
    } <= await metric_lines(http, pune)


@pytest.mark.sim
async def test_cdn_without_purges_is_missing_until_the_operator_takes_that_over(running, mock_cdn, file):
    pune = await running.start("pune", cache__services_file=file(""))
    admin = f"--admin={pune.member.admin}"
    status, line = await edge_purge(pune, "--url=/a")
    assert (status, line.partition(";")[0]) == (1, "CDN backup: not purged (its setting purge is not set")
    assert (await run_edge("cdns", "add", "backup", "--purge=external", admin)).exit_code == 0
    result = await run_edge("purge", "--wait", "--url=/a", admin)
    assert (result.exit_code, "CDN" in result.output, mock_cdn.requests) == (0, False, [])
    assert (await run_edge("cdns", "add", "backup", "--purge=http", admin)).exit_code == 0
    assert await edge_purge(pune, "--url=/a") == (0, "CDN backup: purged")


@pytest.mark.parametrize(
    ("kind", "status", "option", "left"),
    [
        ("http", 404, "--prefix=/a/", "it may have taken * for a file name"),
        ("http", 200, "--url=/a", "copies with a query may be left"),
        ("fastly", 200, "--url=/a", "copies with a query may be left"),
        ("fastly", 200, "--tag=a", "objects with only a Cache-Tag are left"),
    ],
)
async def test_purge_that_can_have_left_objects_is_not_done(
    running, mock_cdn, file, kind, status, option, left
):
    path = file(f'purge = "{kind}"' + '\nfastly_service = "S1"' * (kind == "fastly"), covers=())
    pune = await running.start("pune", cache__services_file=path)
    mock_cdn.statuses = [status]
    line = f"CDN backup: perhaps purged only in part (status {status}; {left}; see purge_covers)"
    assert await edge_purge(pune, option) == (1, line)
    assert await edge_purge(pune, "--url=/a?b=1") == (0, "CDN backup: purged")


async def test_purge_fails_in_the_end_and_does_not_hold_up_others(running, mock_cdn, file, monkeypatch):
    monkeypatch.setattr(cdn_purges, "GIVE_UP_S", 2.0)
    pune = await running.start("pune", cache__services_file=file('purge = "http"'))
    mock_cdn.statuses = [500, 500, 200, 500]
    await pune.events.create_purge({"url": "/bad"})
    await until(lambda: mock_cdn.requests)
    await pune.events.create_purge({"url": "/good"})
    await until(lambda: pune.cdn_purges.results["backup", "failed"])
    assert [path for _, path, _ in mock_cdn.requests] == ["/bad", "/bad", "/good", "/bad"][
        : len(mock_cdn.requests)
    ]
    await until(lambda: pune.cdn_purges.results["backup", "done"])


@pytest.mark.parametrize("as_date", [False, True])
async def test_retry_after_pauses_all_purges_of_the_cdn(running, mock_cdn, file, as_date):
    pune = await running.start("pune", cache__services_file=file('purge = "http"'))
    mock_cdn.statuses = [429]
    mock_cdn.headers = {"Retry-After": formatdate(time.time() + 7, usegmt=True) if as_date else "6"}
    await pune.events.create_purge({"url": "/a"})
    await until(lambda: pune.events.to_json()[0]["cdns"]["backup"]["problem"])
    await pune.events.create_purge({"url": "/b"})
    await until(lambda: pune.cdn_purges.results["backup", "done"] == 2)
    assert 5.9 < mock_cdn.times[1] - mock_cdn.times[0] < 7.5


@pytest.mark.parametrize("end", ["stop", "crash"])
async def test_another_node_takes_over(running, mock_cdn, file, end):
    pune, agra, _ = await running.start_nodes(
        "pune", "agra", "goa", cache__services_file=file('purge = "http"')
    )
    mock_cdn.statuses, mock_cdn.headers = [503], {"Retry-After": "3600"}
    await pune.events.create_purge({"url": "/a"})
    await until(lambda: mock_cdn.requests and agra.events.to_json())
    await getattr(running, end)("pune")
    await until(lambda: agra.events.to_json()[0]["cdns"]["backup"]["outcome"] == "done")
    await asyncio.sleep(1)
    assert len(mock_cdn.requests) == 2


async def test_restarted_node_sends_only_what_is_left(running, mock_cdn, file, tmp_path):
    settings = {
        "cache__services_file": file('purge = "http"'),
        "node__state_path": str(tmp_path),
        "gossip__seeds": "",
    }
    pune = await running.start("pune", **settings)
    await pune.events.create_purge({"urls": [f"/{number}" for number in range(20)]})
    await until(lambda: pune.cdn_purges.results["backup", "done"] == 20)
    mock_cdn.statuses, mock_cdn.headers = [503], {"Retry-After": "3600"}
    await pune.events.create_purge({"url": "/left"})
    await until(lambda: len(mock_cdn.requests) == 21)
    await running.stop("pune")
    pune = await running.start("pune", **settings)
    await until(lambda: pune.cdn_purges.results["backup", "done"])
    assert [path for _, path, _ in mock_cdn.requests[20:]] == ["/left", "/left"]


async def test_waiting_purges_are_limited(running, mock_cdn, file, monkeypatch):
    monkeypatch.setattr(cdn_purges, "PENDING_MAX", 1)
    pune = await running.start("pune", cache__services_file=file('purge = "http"'))
    await pune.events.create_purge({"urls": ["/a", "/b", "/c"]})
    await until(lambda: pune.cdn_purges.results["backup", "done"] == 1)
    assert pune.cdn_purges.results["backup", "dropped"] == 2
    assert len(mock_cdn.requests) == 1


TWO = ServiceTable((Service(name="live", hosts=("live.example.com",)), Service(name="vod", paths=("/vod/",))))


@pytest.mark.parametrize("kind", ["http", "fastly"])
@pytest.mark.parametrize(
    ("purge", "services", "empties"),
    [
        (Purge("prefix", "/"), (), True),
        (Purge("prefix", "/@live/"), ("live",), True),
        (Purge("prefix", "/ except /@live/"), ("vod",), True),
        (Purge("prefix", "/", soft=True), (), False),
        (Purge("prefix", "/@live/", soft=True), ("live",), False),
        (Purge("prefix", "/@live/"), (), False),
        (Purge("prefix", "/ except /@live/"), (), False),
        (Purge("prefix", "/ except /vod/a/"), ("vod",), False),
        (Purge("prefix", "/vod/a/"), (), False),
    ],
    ids=str,
)
def test_cdn_is_emptied_only_by_a_hard_purge_of_all_that_it_has(kind, purge, services, empties):
    cdn = Cdn(name="a", url="https://a", purge=kind, fastly_service="S1", services=services)
    try:
        url = purge_request(cdn, purge, TWO, "").url
    except UnsupportedError:
        url = ""
    assert url.endswith(("/purge_all", "https://a/*")) is empties


@pytest.mark.parametrize(
    ("prefix", "expected"),
    [("/", True), ("/v", True), ("/vod/a/", True), ("/img/", False), ("/@live/", False)],
)
def test_cdn_gets_only_purges_of_its_services(prefix, expected):
    cdn = Cdn(name="a", url="https://a", purge="http", services=("vod",))
    assert concerns(cdn, Purge("prefix", prefix), TWO) is expected


def test_fastly_needs_its_service_for_tags():
    cdn = Cdn(name="a", url="https://a", purge="fastly", purge_token_file="token")
    with pytest.raises(UnsupportedError, match="without fastly_service"):
        purge_request(cdn, Purge("tag", "a"), TWO, "")
