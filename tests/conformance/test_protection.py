"""Services neither open protected paths by mistake, nor lead to more than their own paths."""

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT
from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from public.signing.signer import Signer
from wait import until

LIVE = '[[services]]\nname = "live"\npaths = ["/live/"]\nsigning = true\n'
SITES = "".join(
    f'[[services]]\nname = "{name}"\nhosts = ["{name}.test"]\norigin_host = "{name}"\n{rule}\n'
    for name, rule in (("a", "signing = true"), ("b", "signing = true"), ("images", 'paths = ["/img/"]'))
)


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def write(tmp_path):
    """Replaces the services file."""

    def write(text):
        (tmp_path / "new").write_text(text)
        return str((tmp_path / "new").replace(tmp_path / "services.toml"))

    return write


@pytest.fixture(params=BACKENDS)
async def subject(request, origin, running, http, tmp_path, signer, write, monkeypatch):
    async def name_of_host(request):
        return web.Response(text=request.host, headers={"Cache-Control": "max-age=600"})

    origin.otherwise = name_of_host
    monkeypatch.setattr("edge.node.services.CHECK_EVERY_S", 0.05)
    settings = {
        "cache__origin": origin.url,
        "cache__services_file": write(SITES + LIVE),
        "signing__keys_file": str(signer.file),
    }
    async with started_zone(request.param, running, http, tmp_path, ["localhost"], **settings) as [subject]:
        yield subject


def query(signer, host):
    return f"?{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'http://{host}/'))}"


async def test_only_a_file_that_says_so_opens_a_path(subject, write):
    files = subject.node.services.files
    for count, text in enumerate(("", SITES, SITES + LIVE.removesuffix("signing = true\n")), 1):
        write(text)
        await until(lambda count=count: files.failures >= count)
        assert (await subject.get(SEGMENT)).status == 403
    write(SITES + LIVE.replace("true", "false"))
    await until(lambda: not subject.node.services.table.named("live").signing)
    assert (await subject.get(SEGMENT)).status == 200


async def test_scope_leads_only_to_the_paths_of_its_service(subject, origin):
    for path in ("/masters/1.m3u8", "", "/img", "/img/..;/masters/1.m3u8"):
        for entry in ("", "/v1/route"):
            assert (await subject.get(f"{entry}/@images{path}")).status in (302, 400, 404)
    assert not origin.seen
    assert (await subject.get("/@images/img/a.png")).body == b"images"


async def test_token_for_one_site_opens_no_other_with_the_same_keys(subject, signer):
    assert (await subject.get(f"/@b/1.ts{query(signer, 'b.test')}", Host="a.test")).body == b"b"
    assert (await subject.get(f"/@b/1.ts{query(signer, 'a.test')}", Host="a.test")).status == 403


async def test_host_with_a_final_dot_gets_no_cached_object(subject, signer):
    """nginx takes it for the host without the dot, and the node does not."""
    for _ in range(2):
        assert (await subject.get(f"/1.ts{query(signer, 'a.test')}", Host="a.test")).body == b"a"
    assert (await subject.get("/1.ts", Host="a.test.")).body != b"a"


async def test_former_name_of_a_service_leads_to_no_cached_object(subject, signer, write, origin):
    assert (await subject.get(f"/1.ts{query(signer, 'a.test')}", Host="a.test")).body == b"a"
    write(SITES.replace('name = "a"', 'name = "c"') + LIVE)
    await until(lambda: subject.node.services.table.named("c") and subject.node.backend.recorded)
    await origin.stop()  # a stale object would be served now
    assert (await subject.get("/@a/1.ts")).body != b"a"
