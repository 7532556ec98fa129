"""Two services at two hosts, each with its own origin, query rule, lifetimes and secret."""

import asyncio
from contextlib import AsyncExitStack

import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin
from conformance.conftest import BACKENDS, started
from edge.cache.purge import Purge
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from http_client import fetch
from nginx.site import Site
from public.signing.signer import Signer
from running_node import joined
from wait import PATIENCE_S, until

LIVE, ARCHIVE = "live.example.com", "archive.example.com"
SERVICES = """
[[services]]
name = "live"
hosts = ["{live}"]
origins = ["{first}"]
origin_headers_file = "{folder}/live"
query = "only quality"
{more}

[[services]]
name = "archive"
hosts = ["{archive}"]
origins = ["{second}"]
origin_headers_file = "{folder}/archive"
query = "none"
ttl_min_s = 60
"""


class Origins:
    """The origins of both services. Each object contains its host, its target and the secret of the request."""

    def __init__(self, folder):
        self.folder = folder
        self.file = folder / "services.toml"
        self.servers = {LIVE: PretendOrigin(), ARCHIVE: PretendOrigin()}
        self.asked = []
        self.max_age_s = dict.fromkeys(self.servers, 3600)

    async def start(self):
        """Start both, and write the files."""
        for host, server in self.servers.items():
            await server.start()
            server.otherwise = self._answer(host)
            (self.folder / host.partition(".")[0]).write_text(f"X-Secret: of {host}\n")
        self.write()

    def write(self, live=LIVE, more=""):
        """Write the services. The first one has the hosts `live` and the settings `more`."""
        first, second = (server.url for server in self.servers.values())
        text = SERVICES.format(
            folder=self.folder, live=live, archive=ARCHIVE, first=first, second=second, more=more
        )
        self.file.write_text(text)

    def _answer(self, host):
        async def answer(request):
            self.asked.append((host, request.raw_path))
            text = f"{host} {request.raw_path} {request.headers.get('X-Secret')}"
            return web.Response(text=text, headers={"Cache-Control": f"max-age={self.max_age_s[host]}"})

        return answer


@pytest.fixture
async def origins(tmp_path):
    origins = Origins(tmp_path)
    await origins.start()
    yield origins
    for server in origins.servers.values():
        await server.stop()


@pytest.fixture
def settings(origins):
    return {"cache__services_file": str(origins.file)}


@pytest.fixture(params=BACKENDS)
async def start(request, origin, running, http, tmp_path, settings):
    """Starts nodes with each backend. Their nginx reads the services again by itself."""
    async with AsyncExitStack() as stack:

        async def start(name):
            own = {**settings, "node__name": name, "node__zone": "west"}
            site = Site(tmp_path / name, origin.url, http, **own)
            context = started(request.param, site, running, http, by_script=True, **own)
            subject = await stack.enter_async_context(context)
            async with asyncio.timeout(PATIENCE_S):
                while not await subject.has_services():
                    await asyncio.sleep(0.05)
            return subject

        yield start


@pytest.fixture
async def subject(start):
    return await start("pune")


async def body(subject, host, target, **fields):
    """The body of a response, which has to be a success."""
    answer = await subject.get(target, Host=host, **fields)
    assert answer.status == 200, answer
    return answer.body.decode()


async def is_hit(subject, host, expected):
    """Whether the body of /a.ts is served from the cache."""
    answer = await subject.get("/a.ts", Host=host)
    return answer.cache.startswith("hit") and answer.body.decode() == expected


async def test_hosts_have_their_own_origins_secrets_and_query_rules(subject, origins):
    for _ in range(2):
        for query in ("quality=1&t=5", "t=6&quality=1"):
            expected = f"{LIVE} /a.ts?quality=1 of {LIVE}"
            assert await body(subject, LIVE, f"/a.ts?{query}") == expected
            assert await body(subject, ARCHIVE, f"/a.ts?{query}") == f"{ARCHIVE} /a.ts of {ARCHIVE}"
    assert sorted(origins.asked) == [(ARCHIVE, "/a.ts"), (LIVE, "/a.ts?quality=1")]
    assert (await subject.get("/a.ts", Host="other.example.com")).status == 404, "the origin of section cache"


async def test_an_object_is_the_same_at_its_path_inside_the_cluster(subject, origins):
    for host, path in ((LIVE, "/a.ts"), ("10.0.0.7:80", "/@live/a.ts"), (ARCHIVE, "/@live/a.ts")):
        assert await body(subject, host, path) == f"{LIVE} /a.ts of {LIVE}"
    assert len(origins.asked) == 1


async def test_hits_are_counted_by_service(subject, origin):
    origin.serve("/a.ts", b"media")
    sizes = {}
    for host, requests in ((LIVE, 3), (ARCHIVE, 2), ("other.example.com", 4)):
        for _ in range(requests):
            sizes[host] = len(await body(subject, host, "/a.ts"))
    services = subject.node.cache.services
    counters = services.counters["live"], services.counters["archive"], services.others
    await until(lambda: [one.requests for one in counters] == [3, 2, 4])
    assert [one.hits for one in counters] == [2, 1, 3]
    assert [one.fills for one in counters] == [1, 1, 1]
    assert [one.served_bytes for one in counters] == [3 * sizes[LIVE], 2 * sizes[ARCHIVE], 4 * len(b"media")]


@pytest.mark.nightly(but="embedded")
async def test_services_have_their_own_lifetimes(start, origins):
    origins.max_age_s[ARCHIVE] = 1
    origins.write(more="ttl_max_s = 1")
    subject = await start("pune")
    for host in (LIVE, ARCHIVE):
        await body(subject, host, "/a.ts")
    origins.asked.clear()
    await asyncio.sleep(2.1)
    for host in (LIVE, ARCHIVE):
        await body(subject, host, "/a.ts")
    await until(lambda: origins.asked)
    assert origins.asked == [(LIVE, "/a.ts")]


@pytest.mark.parametrize(
    ("purge", "purged"),
    [
        (Purge("url", "/@archive/v/1.ts"), ["/v/1.ts"]),
        (Purge("url", "/@archive/v/1.ts?t=1"), ["/v/1.ts"]),
        (Purge("prefix", "/@archive/v/"), ["/v/1.ts", "/v/2.ts"]),
        (Purge("prefix", "/@archive/"), ["/3.ts", "/v/1.ts", "/v/2.ts"]),
    ],
    ids=["path", "path with a query", "prefix", "service"],
)
async def test_purge(subject, origins, purge, purged):
    targets = ["/v/1.ts", "/v/2.ts", "/3.ts"]
    for target in targets:
        await body(subject, ARCHIVE, target)
        await body(subject, LIVE, target)
    origins.asked.clear()
    subject.node.backend.purge(purge)
    await until(lambda: subject.node.backend.recorded)
    for target in targets:
        await body(subject, ARCHIVE, target)
    assert sorted(path for host, path in origins.asked if host == ARCHIVE) == purged


async def test_cluster_fills_and_purges_the_objects_of_a_service(start, origins, http):
    subjects = [await start(name) for name in ("pune", "delhi", "goa")]
    await joined(*(one.node for one in subjects))
    paths = [f"/{number}.ts" for number in range(6)]

    async def view():
        origins.asked.clear()
        for path in paths:
            for one in subjects:
                for host in (LIVE, ARCHIVE):
                    assert await body(one, host, path) == f"{host} {path} of {host}"
        return sorted(path for host, path in origins.asked if host == ARCHIVE)

    assert await view() == paths, "one node of the zone asks the origin"
    assert await view() == []
    purge = {"json": {"prefix": "/@archive/"}}
    assert (await fetch(http, f"{subjects[0].node.member.admin}/v1/purge", "POST", **purge)).status == 202
    await until(lambda: subjects[0].node.events.to_json()[0]["missing"] == [])
    assert await view() == paths


@pytest.mark.nightly(but="embedded")
async def test_changed_file_applies_without_a_failed_request(subject, origins):
    """Viewers of other hosts notice nothing."""
    bodies = [await body(subject, host, "/a.ts") for host in (LIVE, ARCHIVE)]
    done = asyncio.Event()

    async def view():
        requests = 0
        while not done.is_set() or requests < 10:
            # Servers may close persistent connections at any time, and aiohttp repeats such requests only once.
            found = [await body(subject, host, "/a.ts", Connection="close") for host in (LIVE, ARCHIVE)]
            assert found == bodies
            requests += 1
            await asyncio.sleep(0.02)

    async with asyncio.TaskGroup() as viewers:
        for _ in range(4):
            viewers.create_task(view())
        origins.write(live=f'{LIVE}", "new.example.com')
        async with asyncio.timeout(PATIENCE_S):
            while not (await is_hit(subject, "new.example.com", bodies[0]) and await subject.has_services()):
                await asyncio.sleep(0.02)
        await asyncio.sleep(0.5)
        done.set()


async def test_wrong_file_changes_nothing(subject, origins):
    before = await body(subject, LIVE, "/a.ts")
    origins.file.write_text(origins.file.read_text().replace("only quality", "some"))
    await until(lambda: subject.node.services.files.failures == 1)
    assert await body(subject, LIVE, "/b.ts") == before.replace("a.ts", "b.ts")
    assert await subject.has_services()


class TestSigned:
    """One service needs tokens."""

    @pytest.fixture
    def signer(self, tmp_path):
        return Signer(tmp_path)

    @pytest.fixture
    def settings(self, origins, signer):
        origins.write(more=f'signing = true\nsigning_keys_file = "{signer.file}"')
        return {"cache__services_file": str(origins.file)}

    @pytest.mark.parametrize("path", ["/a.ts", "/a.m3u8", "/@live/a.ts"])
    async def test_only_its_requests_need_a_token(self, subject, signer, path):
        token = signer.token(cdniuc=claim_for_prefix(f"http://{LIVE}/"))
        for _ in range(3):
            assert (await subject.get(path, Host=LIVE)).status == 403
            assert (await subject.get(f"{path}?{TOKEN_FIELD}={token}", Host=LIVE)).status == 200
            assert (await subject.get("/a.ts", Host=ARCHIVE)).status == 200

    async def test_token_of_another_host_is_refused(self, subject, signer):
        tokens = [signer.token(cdniuc=claim_for_prefix(f"http://{host}/")) for host in (LIVE, ARCHIVE)]
        answers = [await subject.get(f"/a.ts?{TOKEN_FIELD}={token}", Host=LIVE) for token in tokens * 2]
        assert [answer.status for answer in answers] == [200, 403, 200, 403]

    @pytest.mark.nightly(but="embedded")
    async def test_service_can_begin_to_need_tokens(self, subject, origins):
        """Also if the objects are in the cache."""
        signed = origins.file.read_text()
        origins.write(more="signing = false")
        async with asyncio.timeout(PATIENCE_S):
            while (await subject.get("/a.ts", Host=LIVE)).status != 200 or not await subject.has_services():
                await asyncio.sleep(0.02)
        origins.file.write_text(signed)
        async with asyncio.timeout(PATIENCE_S):
            while (await subject.get("/a.ts", Host=LIVE)).status != 403:
                await asyncio.sleep(0.02)
