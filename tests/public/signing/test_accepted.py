"""Which tokens are written into playlists."""

import time

import pytest

from edge.config import RoutingConfig
from edge.config.signing import KeysFile
from edge.http.services import ServiceIndex
from edge.public.parser import RequestParser
from edge.public.signing.accepted import AcceptedToken
from edge.public.signing.container import parse_container
from edge.public.signing.token import Grant
from edge.public.signing.verifier import TokenVerifier
from edge.public.viewers.proxies import Proxies
from public.signing.signer import Signer


def request_for(path):
    return RequestParser(ServiceIndex(), Proxies(RoutingConfig())).parse_head("GET", path, "", {})


@pytest.mark.parametrize(
    ("suffix", "in_query", "is_written"),
    [("", True, True), ("", False, False), ("=", True, False), ('"\n#', True, False)],
    ids=["from the query", "from a cookie", "with padding", "with a quote and a line end"],
)
def test_only_a_plain_token_from_the_query_is_written(tmp_path, suffix, in_query, is_written):
    signer = Signer(tmp_path)
    verifier = TokenVerifier(KeysFile(str(signer.file)), "signing.keys_file", signer.config(), time.time)
    verifier.read_keys()
    token = signer.token()
    accepted = AcceptedToken(
        token + suffix, verifier.verify(token), "/live/a.m3u8", verifier, in_query, "", None
    )
    assert accepted.uri_tokens(request_for("/live/a.m3u8")).for_queries == (token if is_written else "")


@pytest.mark.parametrize(
    ("pattern", "folder"),
    [
        ("http://a/live/final/hd/.*", "/live/final/hd/"),
        ("http://a/live/final/.*", "/live/final/"),
        ("https?://[^/]+/live/f.*", "/live/final/"),
        ("http://a/.*", "/live/"),
        ("http://a/live/final/hd/main.*", ""),
        ("http://a/live/final/hd/[^/]*", ""),
    ],
)
def test_a_token_goes_into_paths_after_the_widest_folder_that_it_is_valid_for(pattern, folder):
    path, grant = "/live/final/hd/main.m3u8", Grant(parse_container(f"regex:{pattern}"), 0, 9, 9)
    accepted = AcceptedToken("a.b.c", grant, f"http://a{path}", None, True, "", None)
    assert accepted._widest_folder(request_for(path)) == folder
