"""Services with nginx: it selects the same service as the node, and finds the same cache key."""

import asyncio
import itertools
import re

import pytest

from edge.cache.purge import Purge
from edge.cli.settings import load_settings
from edge.config import TOKEN_FIELD
from edge.config.protection import Protection
from edge.config.services import QueryRule, ServiceTable, parse_services
from edge.demo.reserved_ports import reserve_port
from edge.http.keys import normal_target
from edge.nginx.config import render
from edge.nginx.keys import nginx_key
from edge.nginx.services import ServicesFile
from edge.nginx.shared_folder import SharedFolder
from edge.public.signing.container import claim_for_prefix
from needs import needs
from nginx.configs import for_installed_nginx
from nginx.site import Site, backend, cached_files, not_stored, reported
from public.signing.signer import Signer
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]
SERVICES = """
[[services]]
name = "live"
hosts = ["live.example.com", "*.live.example.com"]
query = "only quality,lang"

[[services]]
name = "archive"
hosts = ["live.example.com", "archive.example.com"]
paths = ["/old/", "/a.b/~x-y"]
query = "except t"

[[services]]
name = "default"
hosts = ["default", "*.example.com"]
query = "none"

[[services]]
name = "images"
paths = ["/img/"]
query = "none"

[[services]]
name = "posters"
paths = ["/img/posters/", "/old/posters/"]
"""
TABLE = parse_services(SERVICES, "services.toml")
HOSTS = [
    *("live.example.com", "LIVE.Example.com:7780", "hd.live.example.com", "archive.example.com:80"),
    *("other.example.com", "example.com", "default", "10.0.0.7:7780", "[::1]:7780", "nobody"),
]
PATHS = [
    *("/a.m3u8", "/old/a.ts", "/older", "/a.b/~x-y1", "/aXb/~x-y1", "/img/a.png", "/img/posters/a.png"),
    *("/old/posters/1", "/@live/a.ts", "/@live", "/@liver/a.ts", "/@images/a.png", "/@default/old/a%20b.ts"),
]
QUERIES = ["", "quality=1&t=5&lang=hi", "t=5&CMCD=x", "x&t=&quality"]


@pytest.fixture
async def key_of(tmp_path):
    """Returns nginx's cache key of a request."""
    port = reserve_port()
    folder = SharedFolder(tmp_path)
    file = ServicesFile(folder)
    file.update(Protection(TABLE))
    file.write(0.0)
    conf = tmp_path / "nginx.conf"
    settings = {"public__bind": f"127.0.0.1:{port}", "cache__services_file": "services.toml"}
    text = render(load_settings(None, Site(tmp_path, "http://origin", None).settings | settings))
    key = re.search(r'location @object {.*?proxy_cache_key (".*?");', text, re.DOTALL)[1]
    conf.write_text(for_installed_nginx(text.replace("location / {\n", f"location / {{ return 200 {key};\n")))
    nginx = await asyncio.create_subprocess_exec("nginx", "-p", str(tmp_path), "-c", str(conf))

    async def ask(host, target):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        version = f"1.1\r\nHost: {host}" if host else "1.0"
        writer.write(f"GET {target} HTTP/{version}\r\nConnection: close\r\n\r\n".encode())
        head, _, body = (await reader.read()).partition(b"\r\n\r\n")
        writer.close()
        assert head.startswith(b"HTTP/1.1 200")
        return body

    await until((tmp_path / "nginx.pid").exists)
    yield ask
    nginx.terminate()
    await asyncio.wait_for(nginx.wait(), PATIENCE_S)


async def test_nginx_and_the_node_have_the_same_cache_keys(key_of):
    for host, path, query in itertools.product(HOSTS, PATHS, QUERIES):
        service, inside = TABLE.resolve(host, path)
        kept = QueryRule.parse(service.query).apply(query) if service else query
        expected = nginx_key(normal_target(f"{inside}?{kept}"))
        assert await key_of(host, f"{path}?{query}") == expected, (host, path, query)


async def test_host_can_be_in_the_target_as_with_http_3(key_of):
    """Then there is no Host field, and `$http_host` is empty."""
    for host in ("archive.example.com", "archive.example.com:7780"):
        expected = nginx_key(TABLE.resolve(host, "/old/a.ts")[1])
        assert expected.startswith(b"/@archive/")
        assert await key_of("", f"http://{host}/old/a.ts") == expected


HOSTED = """
[[services]]
name = "a"
hosts = ["a.example.com"]
origin_path = "/a"

[[services]]
name = "b"
hosts = ["b.example.com"]
origin_path = "/b"
"""
SERVED = {"a.example.com": b"of a", "b.example.com": b"of b", "other.example.com": b"of none"}


@pytest.fixture
async def hosted(origin, http, tmp_path):
    """A site with a service for two of three hosts. All have an object with the same path."""
    for prefix, text in zip(("/a", "/b", ""), SERVED.values(), strict=True):
        origin.serve(f"{prefix}/1.ts", text, {"Cache-Control": "max-age=600"})
    file = tmp_path / "services.toml"
    file.write_text(HOSTED)
    site = Site(tmp_path / "shared", origin.url, http, cache__services_file=str(file))
    yield site
    await site.stop_nginx()


async def served(site):
    """The bodies at all hosts, each requested twice."""
    bodies = [{host: (await site.get("/1.ts", Host=host)).body for host in SERVED} for _ in range(2)]
    assert bodies[0] == bodies[1]
    return bodies[0]


async def reload(site):
    """Let nginx read its configuration again."""
    command = ("nginx", "-p", str(site.folder), "-c", str(site.folder.with_suffix(".conf")), "-s", "reload")
    process = await asyncio.create_subprocess_exec(*command)
    assert await process.wait() == 0


async def reloaded(site, node):
    """Wait until nginx knows the services of the node."""
    await until(lambda: backend(node).files.services.version == backend(node).status.services)


async def test_purge_of_a_service_removes_its_files(hosted, running):
    await hosted.start_nginx(by_script=True)
    node = await hosted.start_node(running)
    await reloaded(hosted, node)
    assert await served(hosted) == SERVED
    assert len(cached_files(hosted.folder)) == 3
    node.backend.purge(Purge("prefix", "/@a/"))
    await until(lambda: node.backend.recorded)
    assert len(cached_files(hosted.folder)) == 2
    assert (await hosted.get("/1.ts", Host="b.example.com")).cache == "hit"


async def test_nothing_is_stored_until_nginx_knows_the_services(hosted, running):
    """nginx would serve the object of one host at the others."""
    await hosted.start_nginx()
    node = await hosted.start_node(running)
    assert await served(hosted) == SERVED
    assert cached_files(hosted.folder) == []
    assert not_stored(await reported(node)).keys() == {"services"}
    await reload(hosted)
    await reloaded(hosted, node)
    assert await served(hosted) == SERVED
    assert len(cached_files(hosted.folder)) == 3


async def test_tokens_are_checked_before_nginx_knows_that_a_service_needs_them(hosted, running, tmp_path):
    signer = Signer(tmp_path)
    await hosted.start_nginx()
    node = await hosted.start_node(running)
    await reload(hosted)
    await reloaded(hosted, node)
    assert await served(hosted) == SERVED
    file = tmp_path / "services.toml"
    file.write_text(f'{HOSTED}signing = true\nsigning_keys_file = "{signer.file}"\n')
    async with asyncio.timeout(PATIENCE_S):
        while (await hosted.get("/1.ts", Host="b.example.com")).status != 403:
            await asyncio.sleep(0.02)
    token = signer.token(cdniuc=claim_for_prefix("http://b.example.com/"))
    for _ in range(2):
        assert (await hosted.get(f"/1.ts?{TOKEN_FIELD}={token}", Host="b.example.com")).body == b"of b"
        assert (await hosted.get("/1.ts", Host="b.example.com")).status == 403
    assert (await hosted.get("/1.ts", Host="a.example.com")).cache == "hit"


def test_operators_are_told_that_nginx_was_not_reloaded(tmp_path, caplog):
    file = ServicesFile(SharedFolder(tmp_path))
    file.update(Protection(TABLE))
    file.write(100.0)
    for now in (101.0, 120.0, 140.0):
        file.warn_if_unread("", now)
    assert [record.levelname for record in caplog.records] == ["WARNING"]


def test_without_services_no_file_is_written(tmp_path):
    file = ServicesFile(SharedFolder(tmp_path))
    file.write(0.0)
    assert list(tmp_path.iterdir()) == []
    file.update(Protection(TABLE))
    file.write(1.0)
    file.update(Protection(ServiceTable()))
    file.write(2.0)
    assert "$edge_scope" not in (tmp_path / "services.conf").read_text()
