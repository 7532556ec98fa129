"""Cache keys: normal paths without dot segments."""

from urllib.parse import unquote, urljoin

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from edge.http.keys import TARGET_MAX_BYTES, BadTargetError, linked_target, normal_path, normal_target


@pytest.mark.parametrize(
    ("path", "query", "key"),
    [
        ("/live/a.m4s", "", "/live/a.m4s"),
        ("/live/a.m4s", "CMCD=bl%3D2100", "/live/a.m4s"),
        ("/live/a.m4s", "CMCD=bl%3D2100&x=1&y", "/live/a.m4s?x=1&y"),
        ("/live/a.m4s", "y=%41&URISigningPackage=a.b.c&x=1/2?3&edge-shard=4", "/live/a.m4s?y=%41&x=1/2?3"),
        ("/live/a.m4s", "_HLS_msn=5&n=5", "/live/a.m4s?n=5"),
        ("/live/list", "_HLS_msn=5&n=5", "/live/list?_HLS_msn=5&n=5"),
        ("/live/a.mpd", "_DASH_pathway=a&_DASH_throughput=1&channel=1", "/live/a.mpd?channel=1"),
        ("/a.key", 'title=é b#c"', '/a.key?title=%C3%A9%20b%23c"'),
        ("/p.m3u8", "_HLS_msn=5&CMCD=a&_HLS_part=1", "/p.m3u8?_HLS_msn=5&_HLS_part=1"),
        ("/p.m3u8", "_HLS_skip=YES&_HLS_pathway=b", "/p.m3u8?_HLS_skip=YES"),
        ("/p.m3u8", "_HLS_msn=&_HLS_part=%20&_HLS_skip=a/../b&_HLS_msn=x", "/p.m3u8"),
        ("/%6Cive/%7Ea", "", "/live/~a"),
        ("/a%2fb%20c", "", "/a%2Fb%20c"),
        ("/live/", "", "/live/"),
        ("/", "", "/"),
        ("/a..b/.c", "", "/a..b/.c"),
    ],
)
def test_cache_keys(path, query, key):
    assert normal_target(f"{path}?{query}") == key
    assert normal_target(key) == key


@pytest.mark.parametrize(
    "path",
    [
        *("", "live", "/../x", "/a/..", "/./a", "/%2e%2e/x", "/%2E./x", "/a/%2e"),
        *("/a%2f%2e%2e%2fb", "/a%", "/a%2", "/a%zz", "/a%00", "/a%0d%0ab", "/a\\b", "/a%5cb", "/a b", "/é"),
        *("/a?b", "/a#b"),
    ],
)
def test_invalid_paths(path):
    with pytest.raises(BadTargetError) as caught:
        normal_path(path)
    assert caught.value.status == 400


def test_targets_have_a_maximum_length():
    longest = "/" + "a" * (TARGET_MAX_BYTES - 1)
    assert normal_target(longest) == longest
    for path, query in ((longest + "a", ""), (longest, "n=1")):
        with pytest.raises(BadTargetError) as caught:
            normal_target(f"{path}?{query}")
        assert caught.value.status == 414


@given(st.text(st.sampled_from("/.%2eEfFaZ~\\ é"), max_size=12))
def test_normal_paths_are_stable_and_have_no_dot_segments(tail):
    try:
        normal = normal_path("/" + tail)
    except BadTargetError:
        return
    assert normal_path(normal) == normal
    assert unquote(normal) == unquote("/" + tail)
    assert not {".", ".."} & set(unquote(normal).split("/"))


@given(st.text("ab./;:@%_", max_size=12), st.text("ab1./-_", min_size=1, max_size=6))
def test_links_are_resolved_as_by_the_standard_library(path, uri):
    assume(not uri.startswith("//"))
    assert linked_target(f"/live/{path}", uri) == urljoin(f"/live/{path}", uri)
