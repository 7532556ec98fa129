"""What is done with a stored response, as a table."""

import math

import pytest

from cache.fake_origin import SEGMENT, request
from edge.cache.live import LiveStreams
from edge.cache.lookup import Lookup, is_usable_on_error, look_up, size_needed
from edge.cache.settings import StalePolicy
from edge.http.response import Lifetime, StoredResponse

NORMAL, DEGRADED = StalePolicy(), StalePolicy(stale_s=600)
LIFE = Lifetime(10, stale_while_revalidate_s=5, stale_if_error_s=60)


def stored(life=LIFE, purged_at=math.inf):
    return StoredResponse(SEGMENT, 200, {}, bytes(100), "", "", 0.0, 0.0, life, stale_from=purged_at)


@pytest.mark.parametrize(
    ("asked", "response", "age_s", "expected"),
    [
        (request(), None, 0, Lookup.MISS),
        (request(), stored(), 9, Lookup.HIT),
        (request(), stored(), 10, Lookup.STALE_REFRESH),
        (request(), stored(), 15, Lookup.REVALIDATE),
        (request(), stored(purged_at=1), 7, Lookup.REVALIDATE),
        (request(Range="bytes=0-99"), stored(), 2, Lookup.HIT),
        (request(Range="bytes=0-100"), stored(), 2, Lookup.PARTIAL),
        (request(Range="bytes=0-100"), stored(), 0.5, Lookup.HIT),
        (request(Range="bytes=100-"), stored(), 0.5, Lookup.PARTIAL),
        (request(Range="bytes=100-"), stored(), 0.01, Lookup.HIT),
    ],
)
def test_lookup(asked, response, age_s, expected):
    size_min = size_needed(asked, response, LiveStreams(lambda: age_s), age_s)
    assert look_up(response, age_s, size_min) is expected


@pytest.mark.parametrize(
    ("life", "policy", "until_s"), [(LIFE, NORMAL, 70), (LIFE, DEGRADED, 610), (Lifetime(10), DEGRADED, 10)]
)
def test_how_long_a_response_is_usable_if_the_origin_fails(life, policy, until_s):
    assert is_usable_on_error(request(), stored(life), policy, until_s - 1)
    assert not is_usable_on_error(request(), stored(life), policy, until_s)


@pytest.mark.parametrize(
    ("field", "is_usable"), [("bytes=99-199", True), ("bytes=100-199", False), ("bytes=-200", True)]
)
def test_a_copy_that_ends_before_a_range_is_not_usable_if_the_origin_fails(field, is_usable):
    assert is_usable_on_error(request(Range=field), stored(), NORMAL, 20) is is_usable
