"""`Vary` selects among stored responses."""

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT, ask, body_of, edge_cache
from edge.cache.purge import Purge
from edge.http.keys import target_of
from edge.http.services import ServiceIndex
from edge.http.variants import preferred_languages


@pytest.mark.parametrize(
    ("field", "key"),
    [
        ("", "/a"),
        ("hi-IN,hi;q=0.9,en-US;q=0.8,en;q=0.7", "/a?#hi,en"),
        ("en;q=0.1, MR", "/a?#mr,en"),
        ("*, en;q=0, <x>", "/a"),
        ("a,b,c,d,e", "/a?#a,b,c"),
    ],
)
def test_languages_are_normalised(field, key):
    languages, key_of = preferred_languages(field), ServiceIndex().key_of
    assert key_of("/a").of_variant(languages, "").text == key
    assert target_of(key) == "/a"
    assert key_of("/a?n=1").of_variant(languages, "").text == "/a?n=1" + key.removeprefix("/a").removeprefix(
        "?"
    )


async def test_each_language_has_its_own_response(origin, clock):
    async def greet(request):
        language = request.headers.get("Accept-Language", "none")
        return web.Response(text=language, headers={"Vary": "accept-language", "Cache-Control": "max-age=60"})

    origin.on(SEGMENT, greet)
    async with edge_cache(origin, clock) as cache:
        for _ in range(2):
            for field, expected in (("hi-IN,en;q=0.5", b"hi,en"), ("hi, en;q=0.1", b"hi,en"), ("mr", b"mr")):
                assert body_of(await ask(cache, Accept_Language=field)) == expected
            assert body_of(await ask(cache)) == b"none"
        assert origin.counts[SEGMENT] == 3
        assert cache.purge(Purge("url", SEGMENT)) == 3


async def test_encoding_and_site_do_not_matter(origin, clock):
    origin.serve(SEGMENT, b"media", {"Vary": "Origin, Accept-Encoding"})
    async with edge_cache(origin, clock) as cache:
        for site in ("https://a.example", "https://b.example"):
            found = await ask(cache, Origin=site, Accept_Encoding="br")
            assert (found.headers["Vary"], found.headers["Access-Control-Allow-Origin"]) == (
                "Origin, Accept-Encoding",
                "*",
            )
        assert origin.counts[SEGMENT] == 1
