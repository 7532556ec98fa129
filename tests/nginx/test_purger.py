import asyncio
import time
from pathlib import Path

import pytest

from edge.cache.purge import Purge
from edge.nginx.cache_index import NginxCacheIndex
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.purger import Purger
from edge.nginx.shared_folder import SharedFolder
from nginx.cache_files import cache_file
from wait import until

PATH = "/live/7.m4s"


@pytest.fixture
def cache(tmp_path):
    state = NginxCacheState(SharedFolder(tmp_path), NginxCacheIndex(1000), time.monotonic)
    state.was_scanned.set()
    return state


@pytest.fixture
async def purger(cache):
    purger = Purger(cache)
    task = asyncio.create_task(purger.run())
    yield purger
    task.cancel()
    await purger.close()


def sent(cache):
    """A response that was sent to nginx."""
    write = cache.expect_write(PATH, 1000)
    write.sent_at = time.monotonic()
    return write


def store(cache, write):
    """Store a response as nginx does."""
    path = Path(cache.folder.cache_file(write.file_name))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(cache_file(headers=f"HTTP/1.1 200 OK\r\nEdge-Fill: {write.response_id}\r\n".encode()))
    return path


async def test_purge_is_complete_at_once_if_nginx_has_stored_the_response(cache, purger):
    path = store(cache, sent(cache))
    assert purger.start(Purge("url", PATH)) == 1
    await until(lambda: purger.is_idle, 0.5)
    assert not path.exists()


async def test_old_response_is_purged_even_if_nginx_stores_it_after_a_newer_one(cache, purger):
    """Two workers of nginx can fetch one object at the same time; the slower one stores its response last."""
    old = sent(cache)
    purger.start(Purge("url", PATH))
    newer = sent(cache)
    path = store(cache, newer)
    await asyncio.sleep(0.2)
    assert path.exists()
    assert not purger.is_idle
    store(cache, old)
    await until(lambda: purger.is_idle, 0.5)
    assert not path.exists()


async def test_response_that_nginx_never_stores_delays_a_purge_for_a_second_only(cache, purger):
    sent(cache)
    started_at = time.monotonic()
    purger.start(Purge("url", PATH))
    await until(lambda: purger.is_idle)
    assert 0.9 < time.monotonic() - started_at < 2


async def test_a_file_that_cannot_be_removed_does_not_delay_other_purges(cache, purger):
    path = store(cache, sent(cache))
    path.unlink()
    path.mkdir()
    purger.start(Purge("url", PATH))
    write = cache.expect_write("/other.m4s", 1000)
    write.sent_at = time.monotonic()
    other = store(cache, write)
    done = []
    purger.start(Purge("url", "/other.m4s"))
    await until(lambda: not other.exists(), 2)
    purger.call_when_idle(lambda: done.append(1))
    assert not done
    assert purger.failed_files
    path.rmdir()
    await until(lambda: done, 3)


async def test_a_response_that_is_sent_for_long_is_purged_in_the_end(cache, purger, monkeypatch):
    monkeypatch.setattr("edge.nginx.purger._COMPLETE_AFTER_S", 0.2)
    monkeypatch.setattr("edge.nginx.purger._POLL_COMPLETE_S", 0.05)
    write = cache.expect_write(PATH, 1000)
    purger.start(Purge("url", PATH))
    await until(lambda: purger.is_idle, 1)
    await asyncio.sleep(0.2)
    path = store(cache, write)
    write.sent_at = time.monotonic()
    await until(lambda: not path.exists(), 1)
