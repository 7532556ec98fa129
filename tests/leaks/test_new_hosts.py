"""No viewer at a node that lacks the cluster's keys or revocations, also behind a real HAProxy."""

import asyncio
import shutil
from contextlib import AsyncExitStack

import pytest

from cache.fake_origin import SEGMENT
from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.net.key_files import new_gossip_key
from edge.node import joining
from failover.zone import Zone
from http_client import fetch
from needs import needs
from nginx.site import Site
from programs import run_edge
from public.signing.signer import HOST, Signer

pytestmark = [pytest.mark.integration, needs("haproxy")]


@pytest.mark.parametrize("backend", BACKENDS)
@pytest.mark.parametrize("outdated", ["gossip__keys_file", "signing__keys_file"])
async def test_host_with_outdated_keys_gets_no_viewer_until_it_has_the_new_ones(
    backend, outdated, origin, running, http, tmp_path, monkeypatch
):
    monkeypatch.setattr(joining, "PATIENCE_S", 0.5)
    monkeypatch.setattr(joining, "KEYS_PATIENCE_S", 0.5)
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=600"})
    signer, former_signer = Signer(tmp_path), Signer(tmp_path, name="former.json")
    for name in ("cluster.key", "former.key"):
        (tmp_path / name).write_text(new_gossip_key())
    settings = {
        "cache__origin": origin.url,
        "gossip__keys_file": str(tmp_path / "cluster.key"),
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }
    own_file = {"gossip__keys_file": tmp_path / "former.key", "signing__keys_file": former_signer.file}[
        outdated
    ]
    viewers = {"subscriber": signer, "thief": signer, "former subscriber": former_signer}
    targets = [f"{SEGMENT}?{TOKEN_FIELD}={one.token(sub=name)}" for name, one in viewers.items()]

    async def statuses(url):
        return tuple(
            [(await fetch(http, url + target, headers={"Connection": "close"})).status for target in targets]
        )

    async with AsyncExitStack() as stack:
        zone = started_zone(backend, running, http, tmp_path, ["127.0.0.1"], **settings)
        [member] = await stack.enter_async_context(zone)
        await member.node.revoker.order({"subscribers": ["thief"]})
        own = settings | {outdated: str(own_file), "node__zone": "west"}
        site = Site(tmp_path / "new", origin.url, http, **own)
        if backend == "nginx":
            stack.push_async_callback(site.stop_nginx)
            await site.start_nginx(by_script=True, LOOK_EVERY_S="0.25")
            own = {name: value for name, value in site.settings.items() if name != "node__name"}
        starting = asyncio.create_task(
            running.start("new", **own | {"public__bind": site.settings["public__bind"]})
        )
        haproxy = Zone(tmp_path, stack, "haproxy")
        await haproxy.start([member.url, site.url])
        new, entry = await starting, f"http://127.0.0.1:{haproxy.port}"

        waited = await run_edge("wait", "--timeout=1", f"--admin={new.member.admin}")
        assert waited.exit_code == 1
        assert ("gossip.keys_file" if "gossip" in outdated else "signing keys are outdated") in waited.output
        assert await haproxy.column("status") == ["UP", "NOLB"]
        assert {await statuses(entry) for _ in range(10)} == {(200, 403, 403)}
        assert await statuses(site.url) == (503, 503, 503)

        shutil.copy(settings[outdated], own_file)
        await haproxy.wait_for("status", "UP", "UP")
        assert await statuses(site.url) == (200, 403, 403)
