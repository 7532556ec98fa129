"""Which responses are shared between viewers: Cache-Control, Vary, cookies and other headers of the origin."""

import asyncio
from itertools import count

import aiohttp
import pytest
from aiohttp import web
from multidict import CIMultiDict

FILM = "/films/one.mp4"
HOUR = ("Cache-Control", "max-age=3600")


@pytest.fixture
async def http():
    """A client that accepts large headers."""
    async with aiohttp.ClientSession(max_field_size=80_000, max_line_size=80_000) as session:
        yield session


def serve(origin, *fields, status=200):
    """Serve `FILM` with these header lines; each response has another body."""
    numbers = count(1)

    async def film(_):
        await asyncio.sleep(0.05)
        return web.Response(status=status, text=f"{next(numbers)}", headers=CIMultiDict(fields))

    origin.on(FILM, film)


def named(*fields):
    return pytest.param(fields, id="; ".join(f"{name}: {value}" for name, value in fields) or "none")


@pytest.mark.parametrize(
    "fields",
    [
        named(("Cache-Control", "no-store")),
        named(("Cache-Control", "private, max-age=60")),
        named(("Cache-Control", "public, max-age=60"), ("Cache-Control", "private")),
        named(HOUR, ("Cache-Control", "no-store")),
        named(HOUR, ("Set-Cookie", "who=me")),
        named(HOUR, ("Vary", "*")),
        named(HOUR, ("Vary", "Accept-Encoding"), ("Vary", "*")),
        named(HOUR, ("CDN-Cache-Control", "no-store")),
        named(("CDN-Cache-Control", "max-age=600, &&&"), ("Cache-Control", "no-store")),
    ],
)
async def test_personal_responses_are_for_one_request(subject, origin, fields):
    """Also if others wait for the same URL."""
    serve(origin, *fields)
    answers = await asyncio.gather(*(subject.get(FILM) for _ in range(5)))
    answers.append(await subject.get(FILM))
    assert sorted(answer.body for answer in answers) == [b"1", b"2", b"3", b"4", b"5", b"6"]
    cookies = [value for name, value in fields if name == "Set-Cookie"]
    assert all(answer.headers.getall("Set-Cookie", []) == cookies for answer in answers)


@pytest.mark.parametrize(
    "fields",
    [
        named(("Cache-Control", "max-age=0, s-maxage=60")),
        named(("Cache-Control", "no-store"), ("CDN-Cache-Control", "max-age=60")),
        named(("Cache-Control", "public"), ("Cache-Control", "max-age=60")),
        named(("Cache-Control", "max-age=60, max-age=0")),
        named(("Cache-Control", "max-age=99999999999")),
        named(HOUR, ("CDN-Cache-Control", "max-age=0, &&&")),
        named(HOUR, ("Vary", "Accept-Encoding"), ("Vary", "Origin")),
    ],
)
async def test_shared_responses_are_stored(subject, origin, fields):
    serve(origin, *fields)
    for _ in range(3):
        assert (await subject.get(FILM)).body == b"1"


@pytest.mark.parametrize(
    "control", ["max-age=60, s-maxage=0", "max-age=1.5", "max-age=0, max-age=60", "no-cache"]
)
async def test_responses_without_a_valid_lifetime_are_revalidated(subject, origin, control):
    serve(origin, ("Cache-Control", control))
    assert [(await subject.get(FILM)).body for _ in range(3)] == [b"1", b"2", b"3"]


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize(
    "control",
    [
        "s-maxage=1",
        "max-age=1, must-revalidate",
        "max-age=1, proxy-revalidate",
        "no-cache",
        "max-age=1, stale-if-error=0",
    ],
)
async def test_stale_responses_need_validation_if_the_origin_says_so(subject, origin, control):
    serve(origin, ("Cache-Control", control), ("ETag", '"1"'))
    assert (await subject.get(FILM)).status == 200
    await origin.stop()
    await asyncio.sleep(2.1)
    for _ in range(3):
        assert (await subject.get(FILM)).status in (502, 503, 504)


async def test_vary_selects_by_language(subject, origin):
    async def greet(request):
        language = request.headers.get("Accept-Language", "none")
        return web.Response(
            text=language[:2], headers={"Vary": "Accept-Language", "Cache-Control": "max-age=60"}
        )

    origin.on(FILM, greet)
    for _ in range(2):
        for asked, given in (("hi-IN,hi;q=0.9", b"hi"), ("mr", b"mr"), ("hi", b"hi"), ("en;q=0.1,mr", b"mr")):
            answer = await subject.get(FILM, Accept_Language=asked)
            assert (answer.body, answer.headers["Vary"]) == (given, "Accept-Language")
        assert (await subject.get(FILM)).body == b"no"
    assert origin.counts[FILM] <= 4


@pytest.mark.parametrize("size", [1000, 8000, 65_000])
async def test_all_headers_of_the_origin_reach_viewers(subject, origin, size):
    fields = {"Link": "</a>; rel=next", "Content-Disposition": "inline", "X-Long": "x" * size}
    serve(origin, HOUR, *fields.items(), ("X-Two", "a"), ("X-Two", "b"))
    for _ in range(2):
        answer = await subject.get(FILM)
        assert answer.body == b"1"
        assert {name: answer.headers[name] for name in fields} == fields
        assert ", ".join(answer.headers.getall("X-Two")) == "a, b"


async def test_credentials_of_viewers_do_not_reach_the_origin(subject, origin):
    serve(origin, HOUR)
    await subject.get(FILM, Cookie="a=1", Authorization="Bearer x", X_Playback_Session_Id="7")
    assert not {"Cookie", "Authorization", "X-Playback-Session-Id"} & origin.seen[-1].headers.keys()
