"""nginx serves nothing stored until its node has applied all purges and revocations, and not for long after a crash."""

import asyncio
import time

import pytest

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT
from edge.config import TOKEN_FIELD
from edge.nginx import revoked
from edge.nginx.flags import VOUCHED_S, FlagFiles
from edge.nginx.shared_folder import SharedFolder
from needs import needs
from nginx.site import Site, flags_seen
from public.signing.signer import HOST, Signer
from wait import PATIENCE_S, until


def uses_nginx(test):
    return pytest.mark.integration(needs("nginx")(test))


async def stored_objects(site, running, origin):
    origin.serve(PLAYLIST, ENDED_PLAYLIST, {"Cache-Control": "max-age=600"})
    await site.start_node(running)
    for path in (SEGMENT, PLAYLIST):
        await until(lambda path=path: is_hit(site, path))


async def is_hit(site, path):
    return (await site.get(path)).cache == "hit"


async def statuses(site):
    await flags_seen()
    return {(await site.get(path)).status for path in (SEGMENT, PLAYLIST)}


def test_flags_reach_so_far_ahead_and_are_renamed_as_time_passes(tmp_path):
    """A full volume may have no room for a new file."""
    folder = SharedFolder(tmp_path)
    folder.flags.mkdir()
    flags = FlagFiles(folder)
    flags.vouch(1005.0)
    files = {path.stat().st_ino for path in folder.flags.iterdir()}
    flags.vouch(1031.0)
    assert {path.stat().st_ino for path in folder.flags.iterdir()} == files
    assert {path.name for path in folder.flags.iterdir()} == {f"vouched-{one}" for one in range(103, 115)}
    flags.stop_vouching()
    assert not [*folder.flags.iterdir()]


@uses_nginx
async def test_after_a_crash_nginx_serves_for_a_limited_time(site, running, origin):
    await stored_objects(site, running, origin)
    await running.crash("pune")
    assert await statuses(site) == {200}
    FlagFiles(SharedFolder(site.folder)).vouch(time.time() - VOUCHED_S)  # as if it had crashed so long ago
    assert await statuses(site) == {503}


@pytest.mark.nightly
@uses_nginx
async def test_after_a_planned_stop_nginx_serves_nothing_until_the_next_node(site, running, origin):
    await stored_objects(site, running, origin)
    await running.stop("pune")
    assert await statuses(site) == {503}
    await site.start_node(running)
    await flags_seen()
    assert await is_hit(site, SEGMENT)


@pytest.mark.nightly
@uses_nginx
async def test_nginx_that_does_not_know_a_signed_prefix_serves_nothing_stored(
    site, running, origin, tmp_path, caplog
):
    await stored_objects(site, running, origin)
    await running.stop("pune")
    signer = Signer(tmp_path)
    site.settings |= {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "signing__authority": HOST,
    }
    await site.start_node(running)
    assert not site.is_vouched()  # not even until the node asks for nginx's status again
    assert "other signing.required_prefixes" in caplog.text
    assert await statuses(site) == {403}
    signed = f"{SEGMENT}?{TOKEN_FIELD}={signer.token()}"
    assert (await site.get(signed)).status == 200
    assert await statuses(site) == {403}

    await site.stop_nginx()
    await site.start_nginx()
    await until(lambda: is_hit(site, signed))
    assert await statuses(site) == {403}


@uses_nginx
async def test_nginx_that_starts_after_both_have_crashed_serves_nothing(site, running, origin):
    await stored_objects(site, running, origin)
    await running.crash("pune")
    await site.kill_nginx()
    await site.start_nginx(by_script=True)
    assert await statuses(site) == {503}


@uses_nginx
async def test_nginx_that_starts_beside_a_running_node_gets_its_flags_again(site, running, origin):
    await stored_objects(site, running, origin)
    await site.kill_nginx()
    await site.start_nginx(by_script=True)
    await until(lambda: is_hit(site, SEGMENT))


@uses_nginx
async def test_revoked_viewer_waits_while_a_new_node_writes_the_revocations(
    origin, http, running, tmp_path, monkeypatch
):
    """A worker would accept the token, and give it the response to a valid one."""
    signer, loop, may_write = Signer(tmp_path), asyncio.get_running_loop(), asyncio.Event()
    signing = {
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/",
        "signing__authority": HOST,
    }
    delhi = await running.start("delhi", **signing)
    await delhi.revoker.order({"subscribers": ["thief"]})
    write_files = revoked._write_files

    def write_slowly(*arguments):
        asyncio.run_coroutine_threadsafe(may_write.wait(), loop).result(PATIENCE_S)
        write_files(*arguments)

    monkeypatch.setattr(revoked, "_write_files", write_slowly)
    site = Site(tmp_path / "shared", origin.url, http, cache__fill_timeout_s=str(PATIENCE_S), **signing)
    await site.start_nginx()
    try:
        settings = dict(site.settings)
        node = await running.start(settings.pop("node__name"), **settings)
        await until(lambda: node.backend.workers.is_ready)
        targets = [f"{SEGMENT}?{TOKEN_FIELD}={signer.token(sub=name)}" for name in ("asha", "thief") * 5]
        requests = [asyncio.create_task(site.get(target)) for target in targets]
        done, _ = await asyncio.wait(requests, timeout=0.5)
        may_write.set()
        assert not done
        assert [one.status for one in await asyncio.gather(*requests)] == [200, 403] * 5
    finally:
        may_write.set()
        await site.stop_nginx()
