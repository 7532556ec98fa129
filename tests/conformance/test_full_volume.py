"""A full volume does not affect viewers; the node reports it, and stores again when there is space."""

import asyncio
import random
import time

import pytest
from aiohttp import web

from conformance.conftest import BACKENDS, started
from needs import needs
from nginx.site import Site, caches_of
from volumes import fill_up, small_volume
from wait import until

pytestmark = [pytest.mark.integration, needs("mount", "umount")]

VOLUME_MIB = 24  # for objects
ACCESS_LOGS_MIB = 12  # that the node reserves on the same volume
ROOMY_MIB = 96  # so that the least share of one worker holds all that a test stores
BODY_BYTES = 100_000
VIEWERS = 8
RECOVERY_MAX_S = 15.0  # the embedded cache does not write for ten seconds after a disk was full


@pytest.fixture
def volume(request, tmp_path):
    with small_volume(tmp_path / "volume", getattr(request, "param", VOLUME_MIB) + ACCESS_LOGS_MIB) as folder:
        yield folder


@pytest.fixture(params=BACKENDS)
async def subject(
    request,
    volume,
    origin,
    running,
    http,
):
    """A node with little memory that stores its objects on the small volume."""

    async def anything(request):
        return web.Response(body=body_of(request.path), headers={"Cache-Control": "max-age=3600"})

    origin.otherwise = anything
    site = Site(volume / "shared", origin.url, http, nginx__disk_high="0.95")
    embedded = {"cache__disk_path": str(volume / "disk"), "cache__memory_bytes": str(1 << 20)}
    async with started(request.param, site, running, http, **embedded) as subject:
        yield subject


def body_of(path):
    return random.Random(path).randbytes(BODY_BYTES)


def films(first, count):
    return [f"/films/{number}.mp4" for number in range(first, first + count)]


async def request_all(subject, paths):
    """Request objects concurrently, and return their cache statuses."""
    caches = []
    left = list(reversed(paths))

    async def viewer():
        while left:
            path = left.pop()
            answer = await subject.get(path)
            assert (answer.status, answer.body == body_of(path)) == (200, True)
            caches.append(answer.cache)

    await asyncio.gather(*(viewer() for _ in range(VIEWERS)))
    return caches


async def wait_for_space(subject, speed_limit):
    since = time.monotonic()
    await until(lambda: not subject.disk_full)
    speed_limit(time.monotonic() - since, RECOVERY_MAX_S)


@pytest.mark.nightly(but="nginx")
async def test_more_objects_than_fit_on_the_volume(subject, origin, speed_limit):
    paths = films(0, 3 * VOLUME_MIB * (1 << 20) // BODY_BYTES)
    was_full = False  # nginx may have made space again by the end of the requests
    for first in range(0, len(paths), VIEWERS):
        await request_all(subject, paths[first : first + VIEWERS])
        was_full = was_full or subject.disk_full
    await until(lambda: was_full or subject.disk_full)
    await until(lambda: subject.not_stored > 0)
    # These requests may be over before the free space is divided among the workers again.
    assert subject.stored > VOLUME_MIB * (1 << 20) // BODY_BYTES // 2 // len(caches_of(subject.node))
    assert not subject.node._not_ready()  # it still accepts viewers
    assert origin.counts.total() == len(paths)

    await subject.node.events.create_purge({"prefix": "/"})
    await until(lambda: not subject.node.events.to_json()[0]["missing"])
    assert subject.stored == 0
    await wait_for_space(subject, speed_limit)
    fresh = films(10_000, 20)

    async def all_stored():
        """The files are removed bit by bit, so the first requests may find less space than they need."""
        await request_all(subject, fresh)
        return subject.stored == len(fresh)

    await until(all_stored)
    assert all(cache.startswith("hit") for cache in await request_all(subject, fresh))


@pytest.mark.nightly
@pytest.mark.parametrize("volume", [ROOMY_MIB], indirect=True)
async def test_volume_that_is_filled_by_another_process(subject, origin, volume, speed_limit):
    held = films(0, 50)
    await request_all(subject, held)
    await until(lambda: subject.written == len(held))  # the embedded cache writes after it has responded
    ballast = fill_up(volume)
    if subject.detects_full_volume_late:
        await until(lambda: subject.disk_full)
    await request_all(subject, films(100, 200))
    await until(lambda: subject.disk_full)
    await until(lambda: subject.not_stored > 0)
    assert all(cache.startswith("hit") for cache in await request_all(subject, held[-10:]))

    ballast.unlink()
    await wait_for_space(subject, speed_limit)
    before = subject.stored
    await request_all(subject, films(1000, 20))
    await until(lambda: subject.stored >= before + 20)
