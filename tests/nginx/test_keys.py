import hashlib
import re
import time
from itertools import groupby
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from edge.config import RoutingConfig
from edge.config.services import QueryRule
from edge.http.keys import BadTargetError, normal_path, object_target
from edge.http.services import ServiceIndex
from edge.nginx.keys import NginxFill, cache_file_name, is_unambiguous, nginx_key, node_key, query_patterns
from edge.nginx.shared_folder import SharedFolder
from edge.public.parser import RequestParser
from edge.public.viewers.proxies import Proxies


def test_key_is_the_decoded_path_and_the_query():
    assert nginx_key("/live/v240/7.m4s") == b"/live/v240/7.m4s|||"
    assert nginx_key("/caf%C3%A9/1.m3u8?_HLS_msn=7&n=%41") == "/café/1.m3u8\t_HLS_msn=7&n=%41".encode()


@pytest.mark.parametrize("key", ["/a.mp4?#slice:bytes=0-9", "/caf%C3%A9/1.m3u8?n=1#node:/caf%C3%A9/"])
def test_key_of_a_variant_begins_as_no_path_does(key):
    assert not nginx_key(key).startswith(b"/")
    assert node_key(nginx_key(key)) == key


FIELDS = [
    "n=41",
    "x",
    "",
    "start=&end=2",
    "CMCD=a%2Cb",
    "CMCDx=1",
    "_HLS_pathway=p",
    "_DASH_pathway=1",
    "edge-shard=3",
]
FIELDS += [
    "URISigningPackage=a.b.c",
    "_HLS_msn=5",
    "_HLS_msn=x",
    "_HLS_part=",
    "_HLS_skip=YES",
    "_HLS_skip=NO",
]


RULES = ["all", "none", "only n,start", "except x,end", "only CMCD,n,x,start,CMCDx", "except _HLS_msn,n"]


def for_python(pattern):
    """An expression of nginx, with Python's syntax for named groups."""
    return pattern.replace("?<edge", "?P<edge")


def nginx_query(args, rule="all"):
    """What `query_patterns` give for `$args`; None if it has no expression for them."""
    if not args:
        return ""
    for pattern, value in query_patterns(QueryRule.parse(rule)).items():
        if match := re.search(for_python(pattern), args, re.ASCII):
            return re.sub(r"\$(\w+)", lambda name: match[name[1]], value)
    return None


def node_query(args, rule):
    """The fields of a query that name the object at a node."""
    return object_target("/p.m3u8", QueryRule.parse(rule).apply(args)).partition("?")[2]


@given(st.lists(st.sampled_from(FIELDS), max_size=6), st.sampled_from(RULES))
@example(["start=&end=2", "start=&end=2", "n=41"], "except x,end")
def test_nginx_and_the_node_find_the_same_query(fields, rule):
    query = "&".join(fields)
    by_nginx = nginx_query(query, rule)
    if by_nginx is None:  # the fields that name the object, or are empty, must be in more than two places
        runs = groupby(query.split("&"), key=lambda field: node_query(field, rule) == field)
        assert sum(names_object for names_object, _ in runs) > 2
    else:
        assert node_query(query, rule) == by_nginx


@pytest.mark.parametrize("rule", RULES)
def test_a_long_query_takes_nginx_little_time(rule):
    started_at = time.process_time()
    for field in ("CMCD", "x", "x&CMCD"):
        nginx_query("&".join([field] * (8000 // len(field))) + "&y", rule)
    assert time.process_time() - started_at < 0.2


def test_name_and_path_of_a_cache_file():
    name = cache_file_name("/live/v240/7.m4s")
    assert name == hashlib.md5(b"/live/v240/7.m4s|||").hexdigest()
    path = SharedFolder(Path("/shared")).cache_file("b7f54b2df7773722d382f4809d65029c")
    assert path == "/shared/cache/c/29/b7f54b2df7773722d382f4809d65029c"  # nginx's own example


@pytest.mark.parametrize(
    ("value", "path", "expected"),
    [
        ("?", "/a%62.ts", ("", "/ab.ts")),
        ("12ab/@live?n=1", "/a.ts", ("12ab", "/@live/a.ts?n=1")),
        ("12ab?", "/@live/a.ts", ("12ab", "/@live/a.ts")),
        ("12ab/..?", "/a.ts", ("12ab", "")),
        ("!? /v1/route/edge-node=a", "/v1/route/edge-node=a/b.m3u8", ("", "/b.m3u8", True, "node:")),
        ("? /v1/route  shard=3", "/v1/route/b.ts", ("", "/b.ts", False, "", "shard=3")),
        ("?", "/v1/route/b.m3u8", ("", "")),  # nginx has not removed the mark
        ("? /v1/route", "/v1/%72oute/b.m3u8", ("", "")),  # only nginx has
    ],
)
def test_what_nginx_would_store(value, path, expected):
    request = RequestParser(ServiceIndex(), Proxies(RoutingConfig())).parse_head("GET", path, "", {})
    assert NginxFill.parse(value, request) == NginxFill(*expected)


@pytest.mark.parametrize("given", [b"", b"/x", b"/x|1|2", b"x|||", b"/../x|||", b"/x|5||", b"/\nx|||"])
def test_keys_of_other_objects_are_rejected(given):
    assert node_key(given) == ""


@given(
    st.text(st.characters(blacklist_categories=["Cs"]), max_size=30),
    st.sampled_from(["", "?_HLS_msn=7", "?_HLS_msn=7&_HLS_part=0", "?_HLS_skip=v2"]),
)
def test_keys_convert_both_ways(text, query):
    try:
        path = normal_path("/" + text)
    except BadTargetError:
        return
    if is_unambiguous(path):
        assert node_key(nginx_key(path + query)) == path + query


@given(st.text("ab/%2Ff5:;|é", max_size=12), st.text("ab/%2Ff5:;|é", max_size=12))
def test_different_unambiguous_paths_have_different_files(one, other):
    found = []
    for text in (one, other):
        try:
            found.append(normal_path("/" + text))
        except BadTargetError:
            return
    if found[0] != found[1] and all(is_unambiguous(path) for path in found):
        assert cache_file_name(found[0]) != cache_file_name(found[1])


@pytest.mark.parametrize(
    ("path", "plain"),
    [
        ("/a/b", True),
        ("/a%2Fb", False),
        ("/a//b", False),
        ("/a%3Ab", False),
        ("/a:b", True),
        ("/a%20b", True),
    ],
)
def test_path_is_unambiguous_if_nginx_decodes_no_other_path_to_it(path, plain):
    assert is_unambiguous(path) == plain
