"""Today's node replaces that of the last release, behind an nginx that keeps the release's configuration."""

import pytest

from cache.fake_origin import SEGMENT
from cache.large_files import FILM, MIB, LargeFile
from conformance.paid import LIVE, USA, get, paid_settings, segment_for
from edge.config import TOKEN_FIELD
from loadtest.load.nodes.program import flags_of
from needs import needs
from nginx.site import Site, backend
from public.signing.signer import Signer
from surface.processes import process, run
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]
PAGE = "https://www.example.com"
SERVICES = f"""{LIVE}cors_sites = ["{PAGE}"]
[[services]]
name = "tv"
hosts = ["tv.example.com", "*.tv.example.com"]
query = "only n"
"""


async def is_hit(site, path, **fields):
    return (await get(site, path, **fields)).cache == "hit"


async def test_nginx_serves_stores_and_refuses_until_its_reload_and_after_it(
    released, origin, http, running, tmp_path, monkeypatch
):
    signer = Signer(tmp_path)
    settings = paid_settings(tmp_path, origin, signer, SERVICES) | {"log__access_path": str(tmp_path / "log")}
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    flags = flags_of(site.settings)
    origin.on(FILM, LargeFile(9 * MIB))
    origin.serve("/live/v240/8.m4s", b"next", {"Cache-Control": "max-age=600"})
    try:
        with process("run", *flags, "--gossip-bind=127.0.0.1:0", "--admin-bind=127.0.0.1:0", code=released):
            await until((site.folder / "secrets.conf").exists)
            with monkeypatch.context() as patch:
                patch.setattr(
                    "nginx.site.render", lambda _: run("nginx-config", *flags, code=released).stdout
                )
                await site.start_nginx()
            path = await segment_for(site, signer.token(sub="asha"))
            await until(lambda: is_hit(site, path))
        node = await site.start_node(running)
        status = backend(node).status
        assert (status.services, status.secrets) == (
            backend(node).files.services.version,
            backend(node).files.secrets.version,
        )

        cookie = {"Cookie": f"{TOKEN_FIELD}={signer.token()}"}
        await until(lambda: is_hit(site, path))
        await until(lambda: is_hit(site, "/live/v240/8.m4s", **cookie))
        await until(lambda: is_hit(site, FILM, Host="tv.example.com", Range="bytes=0-9"))
        assert origin.counts[SEGMENT] == 1
        assert (await get(site, path, Origin=PAGE)).headers["Access-Control-Allow-Origin"] == PAGE
        assert (await get(site, SEGMENT)).body.decode() == "signed URL: missing: the token is missing\n"
        assert (await get(site, path, USA)).status == 403
        await until(lambda: node.traffic.requests_total >= 4)
        assert backend(node).totals.totals["nginx_log_junk"] == 0
        assert "another version" in backend(node).outdated_rules

        await site.stop_nginx()
        await site.start_nginx()
        answer = await get(site, path)
        assert (answer.cache, answer.headers["Cache-Control"]) == ("hit", "private, max-age=600")
        await node.revoker.order({"subscribers": ["asha"]})
        await until(lambda: is_refused(site, path))
    finally:
        await site.stop_nginx()


async def is_refused(site, path):
    return (await get(site, path)).status == 403
