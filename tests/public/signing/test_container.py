"""Which URIs the container claim of a token allows."""

import re
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.public.signing.container import (
    ContainerError,
    claim_for_prefix,
    claim_for_uri,
    parse_container,
    uri_digest,
)

TEXT = st.text("abz/.-_~%:&=+()[]{}|*^$?\\", max_size=30)


@given(TEXT, TEXT)
def test_prefix_claim_allows_all_uris_with_the_prefix(folder, rest):
    container = parse_container(claim_for_prefix(folder))
    assert container.allows(folder + rest)
    assert container.covers(folder + rest)
    assert container.allows(rest) == rest.startswith(folder)


@given(TEXT, TEXT)
def test_digest_claim_allows_a_single_uri(uri, other):
    container = parse_container(claim_for_uri(uri))
    assert container.allows(uri)
    assert container.allows(other) == (uri == other)
    assert not container.covers(uri)


def test_digest_is_sha_256_in_base64url():
    assert uri_digest("") == "47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU"


@pytest.mark.parametrize(
    ("expression", "allowed", "refused"),
    [
        (r"http://cdni\.example/foo/[0-9]{3}\.png", "http://cdni.example/foo/123.png", "http://cdni.example/foo/1234.png"),
        (r"https?://[^/]*/live/.*", "http://a/live/b/c", "http://a/b/live/c"),
        (r"^/v(240|480)/[a-z0-9_]+\.m4s$", "/v480/x_1.m4s", "/v720/x.m4s"),
        (r"/a\?b", "/a?b", "/b"),
        (r"/[]x]{1,2}", "/]x", "/]xx"),
        (r"/a.*b", "/a--b", "/a--c"),
        (r"/(a|b)?c", "/c", "/abc"),
        (r"/x.*/y", "/x/y/y", "/x/y/z"),
        (r"/[^&~|]{2}", "/ab", "/a&"),
    ],
)  # fmt: skip
def test_expression_must_match_the_whole_uri(expression, allowed, refused):
    container = parse_container(f"regex:{expression}")
    assert container.allows(allowed)
    assert not container.allows(refused)
    assert not container.allows(allowed + "\n")


@pytest.mark.parametrize(
    "claim",
    [
        "uri:http://a/",
        "/live/",
        "hash:md5;abc",
        "regex:(a+)+",
        "regex:a**",
        "regex:a*?",
        "regex:*a",
        r"regex:\d+",
        r"regex:(a)\1",
        "regex:(?=a)",
        "regex:[[:alpha:]]",
        "regex:(a",
        "regex:a)",
        "regex:[z-a]",
        "regex:a{2",
        "regex:a^b",
        "regex:.*a.*b.*c.*d",
        "regex:" + "a?" * 30 + "b",
        "regex:" + "(a|a)" * 30 + "b",
        "regex:" + "a{0,9}" * 10 + "b",
        "regex:" + "a" * 2000,
    ],
)
def test_unsupported_or_slow_expression_is_refused(claim):
    with pytest.raises(ContainerError):
        parse_container(claim)


@pytest.mark.parametrize("expression", [".*a.*bc", ".*[a]*b", "(.*)?a.*c", "a*a*c", "[^/]*/[^/]*/.*a.*d"])
def test_accepted_expression_matches_quickly(expression):
    """Without the limit on backtracking, it would take minutes."""
    container, started_at = parse_container(f"regex:{expression}"), time.process_time()
    for uri in ("a" * 2048, "/" * 2048, "a/" * 1024, "ab" * 1024):
        container.allows(uri)
    assert time.process_time() - started_at < 2


@given(st.text("ab/.*()|+?{}1,^$\\-", max_size=14), st.text("ab/.1-", max_size=8))
def test_translated_expression_matches_like_the_original(expression, uri):
    """Except for classes in brackets, the supported syntax is the same in POSIX and Python."""
    try:
        container = parse_container(f"regex:{expression}")
    except ContainerError:
        return
    pattern = expression.removeprefix("^")
    pattern = pattern[:-1] if pattern.endswith("$") and not pattern.endswith("\\$") else pattern
    assert container.matches(uri) == bool(re.fullmatch(pattern, uri))


@pytest.mark.parametrize(
    ("expression", "covers"),
    [
        ("/(a|b)/.*", True),
        ("/a/|/b/.*", False),
        (r"/a/\.*", False),
        ("/a/[^/]*", False),
        ("/(b|c)/.*", False),
    ],
)
def test_expression_covers_a_folder_only_if_anything_may_follow(expression, covers):
    assert parse_container(f"regex:{expression}").covers("/a/") is covers


@pytest.mark.parametrize(
    ("pattern", "path", "is_allowed"),
    [
        (r"/.*\.m3u8", "/7.ts;.m3u8", False),
        (r"/.*/hd/.*", "//hd/7.ts", False),
        (r"/a//.*\.ts", "/a//7.ts", True),
        (r"/a;v=1/.*\.ts", "/a;v=1/7.ts", True),
    ],
)
def test_odd_spelling_counts_only_if_the_signer_uses_it(pattern, path, is_allowed):
    assert parse_container(f"regex:http://a{pattern}").allows(f"http://a{path}") == is_allowed


@pytest.mark.parametrize(
    ("pattern", "query", "is_allowed"),
    [
        (r"/.*\.m3u8", "a=.m3u8", False),
        (r"/[^/]*\.m3u8(\?.*)?", "a=.m3u8?", False),
        (r"/.*\.ts\?a=[0-9]+", "a=1", True),
        (r"/.*[?&]a=1", "b=2&a=1", True),
        (r"/7\.ts[?]a", "a", True),
        (r"/7\.ts.*a=1", "a=1", True),
    ],
)
def test_query_cannot_stand_for_the_end_of_a_path(pattern, query, is_allowed):
    assert parse_container(f"regex:http://a{pattern}").allows("http://a/7.ts", query) == is_allowed
