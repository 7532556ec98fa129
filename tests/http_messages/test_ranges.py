"""Responses from stored responses: ranges, conditional requests."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from cache.fake_origin import SEGMENT, body_of, request
from edge.http.ranges import ByteSpan, UnsatisfiableError, parse_range, select
from edge.http.response import Lifetime, Response, StoredResponse

BODY = bytes(range(100))
MODIFIED = "Sat, 21 Nov 2026 07:00:00 GMT"
EARLIER = "Sat, 21 Nov 2026 06:59:59 GMT"


def stored(etag='"a"', status=200):
    headers = {"ETag": etag, "Last-Modified": MODIFIED, "Content-Type": "video/mp4"}
    return StoredResponse(SEGMENT, status, headers, BODY, etag, MODIFIED, 1000.0, 2.0, Lifetime(60))


def answer(found=None, /, method="GET", **fields):
    found = found or stored()
    response = Response(found.status, {**found.headers, "Cache-Status": "n"}, found.body, found)
    select(request(method=method, **fields), response)
    return response


def test_a_complete_response():
    whole = answer()
    assert (whole.status, whole.body) == (200, BODY)
    assert whole.body is BODY  # no copy


@pytest.mark.parametrize(
    ("field", "first", "last"),
    [
        ("bytes=0-9", 0, 9),
        ("bytes=90-", 90, 99),
        ("bytes=-10", 90, 99),
        ("bytes=-1000", 0, 99),
        ("bytes=95-1000", 95, 99),
        ("Bytes = 0-0", 0, 0),
    ],
)
def test_a_single_range(field, first, last):
    part = answer(Range=field)
    assert (part.status, body_of(part)) == (206, BODY[first : last + 1])
    assert part.headers["Content-Range"] == f"bytes {first}-{last}/100"
    assert isinstance(part.body, memoryview)


@pytest.mark.parametrize(
    "field", ["bytes=0-1,5-6", "bytes=9-1", "bytes=x-1", "items=0-1", "bytes=-", "", "0-1"]
)
def test_other_ranges_are_ignored(field):
    assert answer(Range=field).status == 200


@pytest.mark.parametrize("field", ["bytes=100-", "bytes=100-200", "bytes=-0"])
def test_a_range_after_the_end_is_unsatisfiable(field):
    refused = answer(Range=field)
    assert (refused.status, refused.headers["Content-Range"]) == (416, "bytes */100")


def test_ranges_apply_only_to_get_and_200():
    assert answer(method="HEAD", Range="bytes=0-1").status == 200
    assert answer(stored(status=404), Range="bytes=0-1").status == 404


@pytest.mark.parametrize(
    ("etag", "condition", "status"),
    [
        ('"a"', '"a"', 206),
        ('"a"', '"b"', 200),
        ('W/"a"', 'W/"a"', 200),
        ('"a"', MODIFIED, 206),
        ('"a"', EARLIER, 200),
        ("", "", 200),
    ],
)
def test_if_range(etag, condition, status):
    assert answer(stored(etag), Range="bytes=0-1", If_Range=condition).status == status


@pytest.mark.parametrize(
    ("fields", "status"),
    [
        ({"If_None_Match": '"a"'}, 304),
        ({"If_None_Match": 'W/"a"'}, 304),
        ({"If_None_Match": '"x", "a"'}, 304),
        ({"If_None_Match": "*"}, 304),
        ({"If_None_Match": '"x"'}, 200),
        ({"If_None_Match": '"x"', "If_Modified_Since": MODIFIED}, 200),
        ({"If_Modified_Since": MODIFIED}, 304),
        ({"If_Modified_Since": EARLIER}, 200),
        ({"If_Modified_Since": "yesterday"}, 200),
        ({"If_None_Match": '"a"', "Range": "bytes=0-1"}, 304),
    ],
)
def test_conditional_requests(fields, status):
    found = answer(**fields)
    assert found.status == status
    if status == 304:
        assert found.body == b""
        assert found.headers["ETag"] == '"a"'
        assert found.headers["Cache-Status"] == "n"
        assert "Content-Type" not in found.headers


@given(st.integers(0, 200), st.integers(0, 300), st.integers(0, 300))
def test_every_range_lies_within_the_object(size, first, last):
    for field in (f"bytes={first}-{last}", f"bytes={first}-", f"bytes=-{last}"):
        try:
            span = parse_range(field, size)
        except UnsatisfiableError:
            assert size == 0 or first >= size or last == 0
            continue
        if span is not None:
            assert 0 <= span.first <= span.last < size


@given(st.integers(1, 200), st.data())
def test_adjacent_ranges_cover_the_object(size, data):
    cut = data.draw(st.integers(1, size))
    head = parse_range(f"bytes=0-{cut - 1}", size)
    assert head == ByteSpan(0, cut - 1)
    if cut < size:
        assert parse_range(f"bytes={cut}-", size) == parse_range(f"bytes=-{size - cut}", size)


@given(st.text(max_size=30))
def test_every_range_field_is_valid_or_ignored(field):
    try:
        span = parse_range(field, 100)
    except UnsatisfiableError:
        return
    assert span is None or 0 <= span.first <= span.last < 100
