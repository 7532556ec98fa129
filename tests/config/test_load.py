from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import Source, field_types, load
from edge.config.origins import parse_origins
from edge.model import ConfigError
from edge.net.text_files import decode_text

NAME = Source.flags({"node.name": "mumbai"})


def error_of(*sources):
    with pytest.raises(ConfigError) as caught:
        load(*sources, NAME)
    return str(caught.value)


def test_flags_override_variables_and_variables_override_the_file():
    file = Source.toml('[node]\nzone = "file"\nregion = "file"\nisp = "file"', "edge.toml")
    variables = Source.environment({"EDGE_NODE_ZONE": "variable", "EDGE_NODE_REGION": "variable"})
    flags = Source.flags({"node.zone": "flag", "node.region": None})
    node = load(flags, variables, file, NAME).node
    assert (node.zone, node.region, node.isp, node.cluster) == ("flag", "variable", "file", "edge")


def test_text_is_converted_to_the_type_of_the_setting():
    variables = {
        "EDGE_GOSSIP_SEEDS": "10.0.0.1:7700, edge-0.edge:7700",
        "EDGE_GOSSIP_FANOUT": "4",
        "EDGE_NODE_TAGS": "lat=19.1,lon=72.9",
        "EDGE_LOG_LEVEL": "INFO",
        "EDGE_KUBERNETES_DISCOVERY": "true",
    }
    config = load(Source.environment(variables), NAME)
    assert config.gossip.seeds == ("10.0.0.1:7700", "edge-0.edge:7700")
    assert config.gossip.fanout == 4
    assert config.node.tags == {"lat": "19.1", "lon": "72.9"}
    assert config.log.level == "info"
    assert config.kubernetes.discovery is True


@pytest.mark.parametrize(
    ("setting", "text", "expected"),
    [
        ("monsoon.dwell_s", "10s", 10),
        ("monsoon.dwell_s", "5 min", 300),
        ("monsoon.dwell_s", "2,5", 2.5),
        ("gossip.keep_s", "1h30m", 5400),
        ("gossip.tick_min_s", "60ms", 0.06),
        ("schedule.scale_up_minutes", "90s", 1.5),
        ("cache.memory_bytes", "512MiB", 512 << 20),
        ("cache.memory_bytes", "512Mi", 512 << 20),  # as in Kubernetes
        ("cache.memory_bytes", "1.5 GB", 1_500_000_000),
        ("cache.memory_bytes", "1.073741824e+09", 1 << 30),  # as Helm writes large numbers
        ("nginx.fill_bytes_s", "32MiB/s", 32 << 20),
        ("monsoon.ladder_kbps", "1.5 Mbit/s", 1500),
        ("quality.ladder_kbps", ["300k", "1,500"], (300, 1500)),
        ("node.capacity", "1,000", 1000),
        ("node.capacity", "1_000_000", 1_000_000),
        ("node.capacity", "2.5k", 2500),
        ("gossip.partition_share", "40%", 0.4),
        ("admin.writes_per_s", "10/s", 10),
        ("prewarm.enabled", "Off", False),
        ("node.zone", 7, "7"),
        ("node.tags", "lat = 19.1, lon = 72.9", {"lat": "19.1", "lon": "72.9"}),
        ("cache.origin", "HTTP://Origin:80", "http://Origin:80"),
    ],
)
def test_values_as_people_write_them(setting, text, expected):
    section, name = setting.split(".")
    config = load(Source.flags({setting: text}), NAME)
    assert getattr(getattr(config, section), name) == expected


@pytest.mark.parametrize("setting", ["node.capacity", "cache.memory_bytes", "gossip.keep_s", "node.tags"])
@given(text=st.text("0123456789.,_ eE+-=%kKmMgGiIbBsShdD/", max_size=42) | st.text())
def test_any_text_is_a_value_or_an_error(setting, text):
    with suppress(ConfigError):
        load(Source.flags({setting: text}), NAME)


def test_versions_in_a_file_stay_as_written():
    """A number such as 1.10 would lose its zero."""
    assert load(Source.toml("[node]\ntags = { version = 1.10 }", "e.toml"), NAME).node.tags == {
        "version": "1.10"
    }


def test_variables_from_a_file_with_quotes():
    """`docker run --env-file` keeps quotes, and a carriage return at the end of the line."""
    variables = Source.environment({"EDGE_NODE_ZONE": '"mumbai"', "EDGE_NODE_REGION": "west\r"})
    node = load(variables, NAME).node
    assert (node.zone, node.region) == ("mumbai", "west")


@pytest.mark.parametrize("byte_order_mark", ["", "\ufeff"])
def test_toml_lists_and_tables(byte_order_mark):
    text = '[gossip]\nseeds = ["a:1", "b:2"]\n[node]\ntags = { lat = "19.1" }'
    config = load(Source.toml(decode_text((byte_order_mark + text).encode()), "edge.toml"), NAME)
    assert config.gossip.seeds == ("a:1", "b:2")
    assert config.node.tags == {"lat": "19.1"}


@pytest.mark.parametrize(
    ("setting", "value", "message"),
    [
        ("gossip.fanout", "0", "'0' is not a whole number from 1 to 16; use e.g. 3"),
        ("gossip.partition_share", "0", "'0' is not a number above 0 and up to 1; use e.g. 0.4"),
        ("monsoon.dwell_s", "10x", "'10x' is not a number of seconds from 1 to 3,600; use e.g. 10"),
        ("admin.writes_per_s", "x", "'x' is not a number per second from 0.1 to 10,000; use e.g. 10"),
        ("nginx.fill_bytes_s", "x", "'x' is not a whole number of bytes per second from "),
        ("log.level", "loud", "'loud' is not debug, info, warning or error; use e.g. info"),
        ("prewarm.enabled", "maybe", "'maybe' is not true or false; use e.g. true"),
        ("node.tags", "lat", "'lat' is not a list of up to 15 k=v pairs; use e.g. lat=19.1,lon=72.9"),
        ("node.tags", "=5", "'=5' is not a list of up to 15 k=v pairs"),
        ("node.name", "a b", "'a b' is not a name of up to 63 letters, digits, '.', '_' and '-'; use e.g. "),
        ("node.cluster", "live/", "'live/' is not a name of letters, digits, '.', '_', '-' and '/'; use e.g. edge"),
        ("node.region", 64 * "x", "is not text of up to 63 characters; use e.g. west"),
        ("quality.ladder_kbps", "300", "'300' is not a list of 2 to 16 items; use e.g. 300,700,"),
        ("cache.origin", "origin:80", "'origin:80' has no scheme; use http://origin:80 or https://origin:80"),
        ("cache.origin", "http://u:secret@a/live", "'http://a/live' has a path; use http://a; a service can"),
        ("cache.origin", "ftp://a", "'ftp://a' is not the URL of an origin; use e.g. http://"),
        ("cache.origins", 17 * ["http://u:secret@a"], "['http://a', 'http://a', "),
        ("steering.server", "https://a/b", "'https://a/b' has a path; use https://a"),
        ("cache.memory_bytes", "512M", "'512M' has two meanings; write 512MB or 512MiB"),
        ("cache.memory_bytes", "1", "'1' is not a whole number of bytes from 1MiB to 4TiB; use e.g. 256MiB"),
        ("monsoon.ladder_kbps", "5MB/s", "'5MB/s' is not a whole number of kbit/s"),
        ("monsoon.dwell_s", "1,500", "'1,500' has two meanings; write 1500 or 1.5"),
        ("node.capacity", "1.500", "'1.500' has two meanings; write 1500 or 1.5"),
        ("node.zone", True, "true is not text of up to 63 characters"),
        ("origin.check_path", "healthz", "'healthz' is not an absolute path; use e.g. /healthz"),
    ],
)  # fmt: skip
def test_invalid_value(setting, value, message):
    flag = "--" + setting.replace(".", "-").replace("_", "-")
    error = error_of(Source.flags({setting: value}))
    assert error.startswith(f"{flag}: ")
    assert message in error
    assert "secret" not in error


def test_errors_name_the_variable_or_the_file():
    assert error_of(Source.environment({"EDGE_GOSSIP_TICK_MIN_S": "9"})).startswith(
        "EDGE_GOSSIP_TICK_MIN_S: '9'"
    )
    assert error_of(Source.toml("[gossip]\nfanout = 99", "e.toml")).startswith("e.toml: gossip.fanout: 99 is")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"gossip.bind": "7700"}, "gossip.bind: '7700' is "),
        ({"gossip.seeds": "a:1,b"}, "gossip.seeds[1]: 'b' is "),
        ({"cache.origins": "origin:80"}, "cache.origins[0]: 'origin:80' has no scheme"),
        ({"cache.origins": "http://a;weight=2;weight=3"}, "cache.origins[0]: weight is given twice"),
        ({"cache.origins": "http://a;weight=-1"}, "cache.origins[0]: 'weight=-1' is out of range; use a weight from 0"),
        ({"cache.origins": "http://a;prio=1"}, "cache.origins[0]: 'prio=1' is not an option"),
        ({"cache.origins": "http://a,http://b,http://u:p@a/"}, "cache.origins[2]: http://a is listed already"),
        ({"cache.origins": "http://a", "cache.origin": "http://b"}, "cache.origins: is set together with cache.origin"),
        ({"origin.pause_min_s": "31"}, "origin.pause_min_s: is above origin.pause_max_s"),
        ({"gossip.reconnect_min_s": "6"}, "gossip.reconnect_min_s: is above gossip.reconnect_max_s"),
        ({"public.tls_cert_file": "c"}, "public.tls_key_file: is needed with public.tls_cert_file"),
        ({"public.tls_key_file": "k"}, "public.tls_cert_file: is needed with public.tls_key_file"),
        (
            {"public.tls_cert_file": "c", "public.tls_key_file": "k", "public.advertise": "http://a"},
            "public.advertise: is an http:// URL, but public.tls_cert_file is set; use https://",
        ),
        ({"gossip.bind": "10.0.0.1:7700"}, "gossip.keys_file: is needed when gossip.bind is 10.0.0.1:7700"),
        ({"gossip.bind": "edge.local:7700"}, "gossip.keys_file: is needed"),
        ({"gossip.bind": "[::]:7700", "gossip.keys_file": "k"}, "gossip.advertise: is needed when"),
        ({"public.bind": "0.0.0.0:80"}, "public.advertise: is needed when"),
        ({"admin.bind": "10.0.0.1:7701"}, "admin.token_file: is needed when admin.bind is 10.0.0.1:7701"),
    ],
)  # fmt: skip
def test_settings_that_contradict_each_other(settings, message):
    assert error_of(Source.flags(settings)).startswith(message)


def test_url_without_scheme():
    error = error_of(Source.flags({"public.advertise": "10.0.0.7:7780"}))
    assert error.startswith("public.advertise: '10.0.0.7:7780' has no scheme; use http://10.0.0.7:7780 or ")


@pytest.mark.parametrize(
    "field", ["public.advertise", "admin.advertise", "cache.origin", "steering.server", "signing.authority"]
)
@pytest.mark.parametrize("url", ["http://[2001:db8::1:8080", "http://[::1]:99999"])
def test_urls_with_a_typing_error(field, url):
    """Other nodes and players could not use them."""
    assert error_of(Source.flags({field: url})).startswith(
        f"{field}: {url!r} is not a valid URL; use e.g. http"
    )


def test_loopback_needs_no_key():
    assert load(Source.flags({"gossip.bind": "[::1]:0", "admin.bind": "localhost:0"}), NAME)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[gosip]\nfanout = 3", "e.toml: [gosip]: no such section; did you mean gossip?"),
        ("[gossip]\nfanuot = 3", "e.toml: gossip.fanuot: no such field; did you mean gossip.fanout?"),
        ("gossip = 3", "e.toml: gossip: is a section; begin it with [gossip]"),
        (
            "gossip:\n  fanout: 3",
            "e.toml:1: this looks like YAML, but the file must be TOML; use [section] lines",
        ),
        ("[node]\nzone: pune", "e.toml:2: this looks like YAML"),
        ('{"node": {}}', "e.toml:1: this looks like JSON"),
        ("[node]\nzone = pune", 'e.toml:2: the value of zone needs plain quotes; write zone = "..."'),
        ("[node]\nzone = “pune”", "e.toml:2: the value of zone needs plain quotes"),
        ("[node]\nzone =\u00a0'pune'", "e.toml:2: has a no-break space"),
        ("```toml\n[node]\n```", "e.toml:1: is a Markdown fence; remove the lines with ```"),
        ("[node", "e.toml: is not valid TOML: "),
    ],
)
def test_invalid_file(text, message):
    with pytest.raises(ConfigError) as caught:
        Source.toml(text, "e.toml")
    assert str(caught.value).startswith(message)


def test_misspelt_variable_is_an_error_but_variables_of_others_are_ignored():
    with pytest.raises(
        ConfigError, match="EDGE_GOSSIP_SEED: no such variable; did you mean EDGE_GOSSIP_SEEDS"
    ):
        Source.environment({"EDGE_GOSSIP_SEED": "a:1"})
    # The first two are set by Kubernetes for a Service named edge-gossip.
    others = {"EDGE_GOSSIP_SERVICE_HOST": "10.0.0.1", "EDGE_GOSSIP_PORT_7700_UDP": "x", "EDGE_HOME": "/"}
    assert Source.environment(others).values == {}


def test_longest_namespace_and_release_fit_into_the_cluster_name():
    cluster = f"{'n' * 63}/{'r' * 53}"
    assert load(Source.flags({"node.cluster": cluster}), NAME).node.cluster == cluster


def test_origins_with_priority_and_weight():
    text = '[cache]\norigins = ["http://a:80/", "https://u:p@b ; weight=2 ;priority=3"]'
    cache = load(Source.toml(text, "edge.toml"), NAME).cache
    first, second = parse_origins(cache.origin, cache.origins)
    assert first == ("http://a:80", 1, 1, "")
    assert second == ("https://u:p@b", 3, 2, "")
    assert second.name == "https://b"  # without the password
    assert parse_origins("http://a:80/", ()) == (first,)


def test_missing_name():
    with pytest.raises(ConfigError, match="is not set; use --node-name or EDGE_NODE_NAME"):
        load()


def test_every_setting_has_a_description():
    for one in field_types():
        assert one.description.endswith("."), one.path


def test_environment_is_only_read_through_its_source(monkeypatch):
    monkeypatch.setenv("EDGE_GOSSIP_FANOUT", "9")
    assert load(NAME).gossip.fanout == 3
