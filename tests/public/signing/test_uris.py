"""For which URIs a token is valid."""

import pytest

from cache.fake_origin import request
from edge.config import SigningConfig
from edge.config.services import Service
from edge.http.services import ServiceIndex
from edge.public.signing.container import claim_for_prefix, claim_for_uri, parse_container
from edge.public.signing.uris import SignedUris

LIVE = Service(name="live", hosts=("live.example.com", "*.tv.example.com"))
NODES = {"http://pune.example:8080": {""}}


def allows(claim, host, path, service=None, **config):
    container = parse_container(claim)
    uris = SignedUris(
        SigningConfig(**config), "http", "http://pune.example:8080", lambda: NODES, ServiceIndex()
    )
    return any(container.allows(uri) for uri in uris.find(container, request(Host=host), path, service))


@pytest.mark.parametrize("claim", [claim_for_uri, lambda uri: claim_for_prefix(uri[:-4])])
@pytest.mark.parametrize(
    ("host", "path"),
    [
        ("video.example.com", "/live/a~1.m4s"),
        ("Video.Example.COM:80", "/live/a~1.m4s"),
        ("video.example.com", "/l%69ve/a%7e1.m4s"),
        ("other.example.com", "/live/a~1.m4s"),
        ("video.example.com:8080", "/live/a~1.m4s"),
        ("video.example.com", "/live/A~1.m4s"),
    ],
)
def test_uris_are_compared_in_normal_form(claim, host, path):
    expected = host.lower().removesuffix(":80") == "video.example.com" and "A" not in path
    assert allows(claim("http://video.example.com/live/a~1.m4s"), host, path) is expected


@pytest.mark.parametrize(
    ("signed", "host", "path", "allowed"),
    [
        ("https://live.example.com/a.m4s", "live.example.com", "/@live/a.m4s", True),
        ("http://live.example.com/a.m4s", "goa.example:8080", "/@live/a.m4s", True),
        ("http://goa.example:8080/@live/a.m4s", "goa.example:8080", "/@live/a.m4s", True),
        ("https://other.example.com/a.m4s", "live.example.com", "/@live/a.m4s", False),
        ("https://live.example.com/b.m4s", "live.example.com", "/@live/a.m4s", False),
    ],
)
def test_token_of_a_service_is_valid_at_every_node(signed, host, path, allowed):
    for claim in (claim_for_uri(signed), claim_for_prefix(signed)):
        assert allows(claim, host, path, LIVE) is allowed


def test_token_for_a_folder_may_have_any_host_of_the_service():
    claim = claim_for_prefix("https://hd.tv.example.com:8443/")
    assert allows(claim, "goa.example", "/@live/a.m4s", LIVE)
    assert not allows(claim_for_prefix("https://tv.example.net/"), "goa.example", "/@live/a.m4s", LIVE)


def test_token_for_one_node_is_valid_at_all():
    assert allows(claim_for_prefix("http://pune.example:8080/live/"), "goa.example:8080", "/live/a.m4s")
    assert not allows(claim_for_prefix("http://pune.example/live/"), "goa.example:8080", "/live/a.m4s")
    elsewhere = {"authority": "https://video.example.com"}
    assert allows(claim_for_prefix("https://video.example.com/"), "goa.example", "/a.m4s", **elsewhere)
    assert not allows(claim_for_prefix("http://goa.example/"), "goa.example", "/a.m4s", **elsewhere)
