"""HTTP caching (RFC 9111) as viewers and the origin see it."""

import asyncio
import os
import time
from email.utils import formatdate

import pytest

from cache.fake_origin import SEGMENT
from nginx.site import reported
from wait import PATIENCE_S

FILM = "/films/one.mp4"
DATA = os.urandom(100_000)


async def test_object_is_filled_once(subject, origin):
    fields = {"Content-Type": "video/mp4", "Cache-Control": "max-age=60", "ETag": '"1"'}
    origin.serve(FILM, DATA, fields)
    answers = [await subject.get(FILM) for _ in range(3)]
    for answer in answers:
        assert (answer.status, answer.body) == (200, DATA)
        assert {name: answer.headers[name] for name in fields} == fields
        assert answer.headers["Access-Control-Allow-Origin"] == "*"
    assert answers[0].cache.startswith("fwd=uri-miss")
    assert answers[2].cache.startswith("hit")
    assert origin.counts[FILM] == 1


async def test_age_includes_the_time_in_other_caches(subject, origin):
    """nginx cannot compute Age, so it must not send it."""
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "Age": "7"})
    await subject.get(FILM)
    await asyncio.sleep(1.1)
    age = (await subject.get(FILM)).headers.get("Age")
    assert age == ("8" if subject.sends_age else None)


@pytest.mark.nightly(but="embedded")
async def test_expired_object_is_revalidated(subject, origin):
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=1, stale-if-error=0", "ETag": '"1"'})
    await subject.get(FILM)
    await asyncio.sleep(2.1)
    async with asyncio.timeout(PATIENCE_S):
        while origin.counts[FILM] == 1:  # nginx may serve it stale while it revalidates
            assert (await subject.get(FILM)).body == DATA
            await asyncio.sleep(0.05)
    assert origin.seen[-1].headers["If-None-Match"] == '"1"'
    assert (await reported(subject.node)).cache.counters.revalidated == 1


async def test_all_accept_encodings_share_one_object(subject, origin):
    """The origin is always asked for `identity`, so `Vary: Accept-Encoding` creates no variants."""
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "Vary": "Accept-Encoding"})
    for encoding in ("gzip", "br", "identity", "gzip, br;q=0.1"):
        answer = await subject.get(FILM, Accept_Encoding=encoding)
        assert (answer.body, answer.headers.get("Content-Encoding")) == (DATA, None)
    assert origin.counts[FILM] == 1
    assert origin.seen[-1].headers["Accept-Encoding"] == "identity"


@pytest.mark.parametrize("is_cached", [False, True], ids=["miss", "hit"])
@pytest.mark.parametrize(
    ("field", "part"),
    [
        ("bytes=0-99", range(100)),
        ("bytes=99000-", range(99_000, 100_000)),
        ("bytes=-10", range(99_990, 100_000)),
    ],
    ids=["first", "rest", "last"],
)
async def test_range(subject, origin, is_cached, field, part):
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "ETag": '"1"'})
    if is_cached:
        await subject.get(FILM)
    answer = await subject.get(FILM, Range=field)
    assert (answer.status, answer.body) == (206, DATA[part.start : part.stop])
    assert answer.headers["Content-Range"] == f"bytes {part.start}-{part.stop - 1}/{len(DATA)}"
    assert (await subject.get(FILM)).body == DATA
    assert origin.counts[FILM] == 1


async def test_unsatisfiable_range_and_if_range(subject, origin):
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "ETag": '"1"'})
    await subject.get(FILM)
    beyond = await subject.get(FILM, Range="bytes=100000-")
    assert (beyond.status, beyond.headers["Content-Range"]) == (416, "bytes */100000")
    other = await subject.get(FILM, Range="bytes=0-9", If_Range='"2"')
    assert (other.status, other.body) == (200, DATA)
    same = await subject.get(FILM, Range="bytes=0-9", If_Range='"1"')
    assert (same.status, same.body) == (206, DATA[:10])


async def test_conditional_requests_and_head(subject, origin):
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "ETag": '"1"'})
    await subject.get(FILM)
    assert (await subject.get(FILM, If_None_Match='"1"')).status == 304
    assert (await subject.get(FILM, If_None_Match='"2"')).status == 200
    head = await subject.get(FILM, "HEAD")
    assert (head.status, head.body, head.headers["Content-Length"]) == (200, b"", str(len(DATA)))
    assert origin.counts[FILM] == 1


async def test_500_concurrent_misses_are_one_fill(subject, origin):
    release = origin.hold(SEGMENT, DATA, {"Cache-Control": "max-age=60"})
    asking = [asyncio.create_task(subject.get(SEGMENT)) for _ in range(500)]
    await origin.arrivals(SEGMENT)
    await asyncio.sleep(0.5)
    release.set()
    answers = await asyncio.gather(*asking)
    assert {(answer.status, answer.body) for answer in answers} == {(200, DATA)}
    assert origin.counts[SEGMENT] == 1


async def test_request_loops_are_detected(subject, origin):
    answer = await subject.get(FILM, CDN_Loop="other, pune")
    assert answer.status == 508
    assert origin.counts[FILM] == 0


async def test_hits_have_the_date_of_the_object(subject, origin):
    """Browsers compute the age of an object from it, also where nginx sends no Age."""
    date = formatdate(time.time() - 100, usegmt=True)
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=3600", "ETag": '"1"', "Date": date})
    for _ in range(2):
        assert (await subject.get(FILM)).headers["Date"] == date
    unchanged = await subject.get(FILM, If_None_Match='"1"')
    assert (unchanged.status, unchanged.headers["Date"]) == (304, date)


@pytest.mark.parametrize("tags", ['"2", "a,b"', 'W/"a,b"', "*"])
async def test_any_entity_tag_of_a_condition_matches(subject, origin, tags):
    origin.serve(FILM, DATA, {"Cache-Control": "max-age=60", "ETag": '"a,b"'})
    await subject.get(FILM)
    assert (await subject.get(FILM, If_None_Match=tags)).status == 304


async def test_revalidation_sends_both_validators(subject, origin):
    date = formatdate(time.time() - 100, usegmt=True)
    origin.serve(FILM, DATA, {"Cache-Control": "no-cache", "ETag": '"1"', "Last-Modified": date})
    for _ in range(2):
        assert (await subject.get(FILM)).body == DATA
    fields = origin.seen[-1].headers
    assert (fields["If-None-Match"], fields["If-Modified-Since"]) == ('"1"', date)
