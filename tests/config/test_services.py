from pathlib import Path

import pytest

from edge.config import Source, load
from edge.config.services import QueryRule, parse_services, service_fields
from edge.model import ConfigError

TEXT = """
[cache]
origin = "http://10.0.0.1:80"

[[services]]
name = "live"
hosts = ["live.example.com", "*.live.example.com"]
origins = ["http://10.0.0.2:80;priority=2", "http://10.0.0.3:80"]
query = "only quality"

[[services]]
name = "images"
paths = ["/img/"]

[[services]]
name = "posters"
paths = ["/img/posters/"]
"""
TABLE = parse_services(TEXT, "edge.toml")


def resolved(host, path):
    service, inside = TABLE.resolve(host, path)
    return service and service.name, inside


@pytest.mark.parametrize(
    ("host", "path", "expected"),
    [
        ("live.example.com", "/a.m3u8", ("live", "/@live/a.m3u8")),
        ("LIVE.example.com:8080", "/img/a.png", ("images", "/img/a.png")),  # the longest path wins
        ("hd.live.example.com", "/a.m3u8", ("live", "/@live/a.m3u8")),
        ("10.0.0.7:7780", "/@live/a.m3u8", ("live", "/@live/a.m3u8")),  # as after a redirect
        ("live.example.com", "/@live/a.m3u8", ("live", "/@live/a.m3u8")),
        ("10.0.0.7", "/img/posters/a.png", ("posters", "/img/posters/a.png")),
        ("10.0.0.7", "/other/a.ts", (None, "/other/a.ts")),
        ("10.0.0.7", "/@images/a.png", (None, "/@images/a.png")),  # has no scope
        ("[2001:db8::7]:7780", "/img/a.png", ("images", "/img/a.png")),
    ],
)
def test_host_and_path_select_a_service(host, path, expected):
    assert resolved(host, path) == expected


def test_a_path_inside_the_cluster_has_the_same_service():
    assert TABLE.of_path("/@live/img/a.ts").name == "live"
    assert TABLE.of_path("/img/posters/a.png").name == "posters"
    assert TABLE.of_path("/@nobody/a.ts") is None


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ("all", "a=1&b=2&c"),
        ("none", ""),
        ("only b, c", "b=2&c"),
        ("except a,x", "b=2&c"),
    ],
)
def test_query_rules(rule, expected):
    assert QueryRule.parse(rule).apply("a=1&b=2&c") == expected


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (
            '[[services]]\nname = "Live"',
            "edge.toml:2: services[0].name: 'Live' is not a name of up to 63 lower-case ",
        ),
        (
            '[[services]]\nname = "a"\n\n[[services]]\nhosts = ["b.example"]',
            "edge.toml:4: services[1].name: is not set",
        ),
        (
            '[[services]]\nname = "a"\n[[services]]\nname = "a"',
            "edge.toml:4: services[1].name: a is used twice",
        ),
        ('[[services]]\nname = "a"\n  ttl = 3', "edge.toml:3: services[0].ttl: no such field; known are: "),
        (
            '[[services]]\nname = "a"\nttl_min_s = "10x"',
            "edge.toml:3: services[0].ttl_min_s: '10x' is not a number of ",
        ),
        (
            '[[services]]\nname = "a"\nhosts = ["http://b"]',
            "edge.toml:3: services[0].hosts: 'http://b' is not a host ",
        ),
        (
            '[[services]]\nname = "a"\norigins = ["b"]',
            "edge.toml:3: services[0].origins: 'b' has no scheme; use http://b",
        ),
        (
            '[[services]]\nname = "a"\norigins = ["http://me:secret@b/c"]',
            "edge.toml:3: services[0].origins: 'http://b/c' has a path; use http://b; ",
        ),
        (
            '[[services]]\nname = "a"\n[[services]]\nname = "b"',
            "edge.toml:3: services[1].paths: a has the same hosts ",
        ),
        (
            '[[services]]\nname = "a"\nforward_headers = ["host"]',
            "edge.toml:3: services[0].forward_headers: host is set by the cache ",
        ),
        (
            '[[services]]\nname = "a"\norigin_host = "b:99999"',
            "edge.toml:3: services[0].origin_host: b:99999 is not a host name",
        ),
        (
            '[[services]]\nname = "a"\norigin_host = "b..c"',
            "edge.toml:3: services[0].origin_host: b..c is not a host name",
        ),
        ("services = 3", "edge.toml: services: is not a list of tables; begin each entry with [[services]]"),
        (
            '[cache]\n[[service]]\nname = "a"',
            "edge.toml:2: service: no such table; begin each entry with [[services]] or [[cdns]]",
        ),
        ("[[services]", "edge.toml: is not valid TOML: "),
    ],
)
def test_a_mistake_is_reported_with_its_line(text, message):
    with pytest.raises(ConfigError) as caught:
        parse_services(text, "edge.toml")
    assert str(caught.value).startswith(message)


def test_the_file_with_the_settings_may_have_services():
    name = Source.flags({"node.name": "mumbai"})
    config = load(Source.toml(TEXT, "edge.toml"), name)
    assert (config.cache.origin, config.cache.services_file) == ("http://10.0.0.1:80", "edge.toml")
    assert load(Source.toml('[cache]\norigin = "http://a:80"', "edge.toml"), name).cache.services_file == ""


def test_the_manual_has_all_fields():
    page = (Path(__file__).parents[2] / "docs/services.md").read_text("utf-8")
    assert [one.name for one in service_fields() if f"`{one.name}`" not in page] == []
