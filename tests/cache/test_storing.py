"""The age of responses that come from other nodes."""

import pytest
from msgspec.structs import replace
from multidict import CIMultiDict

from edge.cache.counters import CacheCounters
from edge.cache.live import LiveStreams
from edge.cache.settings import CacheSettings
from edge.cache.storing import ResponseBuilder
from edge.cache.upstream.fetch import Fetch, UpstreamResponse
from edge.http.response import Completeness
from edge.http.services import ServiceIndex

FRESH, STALE = '"delhi"; hit; ttl=0', '"delhi"; fwd=stale; detail=connect'


@pytest.mark.parametrize(
    ("cache_status", "own_age_s", "expected_s"),
    [(STALE, 20.5, 20.5), (STALE, 300, 21), (STALE, 5, 20), (FRESH, 20.5, 20)],
)
def test_a_stale_copy_does_not_become_younger_on_its_way(clock, cache_status, own_age_s, expected_s):
    builder = ResponseBuilder(CacheSettings(), LiveStreams(clock), CacheCounters(), clock)
    fetch = Fetch(ServiceIndex().key_of("/live/1.m4s"))
    headers = CIMultiDict({"Cache-Control": "max-age=1", "Cache-Status": cache_status})
    response = UpstreamResponse(200, headers, b"media", delay_s=1, age_s=20)
    own, _ = builder.create(fetch, replace(response, age_s=own_age_s), Completeness.UNKNOWN)
    new, _ = builder.create(replace(fetch, stale=own), response, Completeness.UNKNOWN)
    assert new.age_s(clock()) == expected_s
