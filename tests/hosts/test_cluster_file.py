"""`edge init --cluster` writes a folder for each host. tests/processes/test_match.py installs such folders."""

import pkgutil
import re
import shutil
import subprocess
from datetime import timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner

from certificates import Authority
from edge.cli import main
from edge.config import Source, load
from edge.hosts.files import cluster_files
from edge.hosts.folders import write_folders
from edge.net.key_files import lock_folder
from needs import needs

FULL = """\
origins = ["http://10.0.0.9", "http://10.0.0.10"]
domain = "cdn.test"
name_servers = { a-1 = "203.0.113.1" }
certificate = "tls.crt"
certificate_key = "tls.key"
signed = ["/live/"]

[zones.a]
nodes = { a-1 = "10.0.0.1", a-2 = "10.0.0.2" }
balancers = { lb-1 = "10.0.0.50", lb-2 = "10.0.0.51" }
address = "203.0.113.10"
networks = [
  "192.0.2.0/24",
]

[zones.b]
nodes.b-1 = "10.0.1.1"
balancers.b-1 = "10.0.1.1"

[settings]
node.capacity = 3000
"""
RESTART = "changed: restart edge and edge-nginx"
RELOAD = "changed: reload haproxy"


@pytest.fixture(autouse=True)
def authority(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    authority = Authority(tmp_path)
    authority.sign("tls", "cdn.test", "*.cdn.test")
    return authority


def init(text=FULL, *flags, encoding="utf-8", exit_code=0):
    Path("c.toml").write_bytes(text.encode(encoding))
    result = CliRunner().invoke(
        main, ["init", "hosts", "--cluster", "c.toml", *flags], catch_exceptions=False
    )
    assert result.exit_code == exit_code, result.output
    return result.output


def changes(text=FULL, **options):
    rows = (line.split(maxsplit=1) for line in init(text, **options).partition("\n\n")[0].splitlines())
    return {name: change for name, change in rows if change != "unchanged"}


def config_of(host):
    return load(Source.toml(Path("hosts", host, "etc/edge/edge.toml").read_text(), host))


def all_files():
    return {path: path.read_bytes() for path in Path("hosts").rglob("*") if path.is_file()}


def test_settings_follow_from_the_description():
    assert "ns1.cdn.test. IN A 203.0.113.1" in init()
    config = config_of("a-1")
    assert config.cache.origins == ("http://10.0.0.9;priority=1", "http://10.0.0.10;priority=2")
    assert config.public.zone_advertise == "https://a.cdn.test"
    assert config.routing.trusted_proxies == ("10.0.0.50", "10.0.0.51", "10.0.1.1")
    assert config.signing.required_prefixes == ("/live/",)
    assert (config.dns.bind, config_of("a-2").dns.bind) == (("10.0.0.1:53",), ())
    assert config_of("b-1").dns.zone_addresses == ("10.0.1.1",)


@pytest.mark.parametrize(("address", "url"), [("10.0.0.1", "10.0.0.1"), ("2001:db8::1", "[2001:db8::1]")])
def test_two_lines_are_enough(address, url):
    output = init(f'origins = "http://10.0.0.9"\nzones.a.nodes.a-1 = "{address}"')
    assert f"Players get http://{url}:7780/v1/route/" in output


def test_a_network_can_name_its_provider():
    init(FULL.replace('"192.0.2.0/24",', '"192.0.2.0/24", "198.51.100.0/24  jio", "2001:db8::/32 Airtel",'))
    places = Path("hosts/b-1/etc/edge/places.txt").read_text()
    assert places == "192.0.2.0/24 a\n198.51.100.0/24 a jio\n2001:db8::/32 a Airtel\n"


def test_without_name_servers_tokens_are_for_the_domain():
    assert "a.cdn.test. IN A 203.0.113.10" in init(FULL.replace("name_servers", "# "))
    assert config_of("b-1").signing.authority == "https://cdn.test"


def test_each_secret_is_private_and_only_where_it_is_needed():
    init()
    for secret, folders in {
        "hosts/keys/signer.json": {"keys"},
        "hosts/keys/cluster.key": {"keys", "a-1", "a-2", "b-1"},
        "hosts/keys/join.key": {"keys", "a-1", "a-2", "b-1"},
        "hosts/keys/admin.token": {"keys", "a-1", "a-2", "b-1"},
        "tls.key": {"lb-1", "lb-2", "b-1"},
    }.items():
        copies = [path for path, content in all_files().items() if Path(secret).read_bytes() in content]
        assert {path.parts[1] for path in copies} == folders
        assert not any(path.stat().st_mode & 0o077 for path in copies)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_second_run_changes_nothing(encoding):
    init()
    Path("hosts/keys/signer.json").unlink()  # the login service has it
    before = all_files()
    assert changes(FULL.replace("\n", "\r\n"), encoding=encoding) == {}
    assert all_files() == before


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("3000", "4000", dict.fromkeys(["a-1", "a-2", "b-1"], RESTART)),
        ("192.0.2.0/24", "192.0.2.0/25", dict.fromkeys(["a-1", "a-2", "b-1"], "changed: no restart")),
        (
            '"10.0.0.2"',
            '"10.0.0.2", a-3 = "10.0.0.3"',
            {
                "a-3": "new",
                "monitoring": "changed: reload prometheus",
                "lb-1": RELOAD,
                "lb-2": RELOAD,
                "b-1": RELOAD,
            },
        ),
    ],
)
def test_change_names_what_must_be_restarted(old, new, expected):
    init()
    assert changes(FULL.replace(old, new)) == expected


def test_new_certificate_reloads_only_haproxy(authority):
    init()
    authority.sign("tls", "cdn.test", "*.cdn.test")
    assert changes() == dict.fromkeys(["lb-1", "lb-2", "b-1"], RELOAD)


def test_what_is_removed_must_be_stopped():
    init()
    found = changes(FULL.replace(', a-2 = "10.0.0.2"', "").replace(', lb-2 = "10.0.0.51"', ""))
    assert "run `sudo edge-uninstall` there" in found["a-2"]
    assert "run `sudo edge-uninstall` there" in found["lb-2"]
    assert found["lb-1"] == "changed: reload haproxy, remove keepalived"


def test_removed_node_cannot_get_later_keys():
    init()
    spread = Path("hosts/a-2/etc/edge/join.key").read_text()
    text = FULL.replace(', a-2 = "10.0.0.2"', "")
    assert changes(text)["a-1"] == "changed: no restart"
    assert (
        spread != Path("hosts/keys/join.key").read_text() == Path("hosts/a-1/etc/edge/join.key").read_text()
    )
    assert changes(text).keys() == {"a-2"}  # the key changes only once


def test_further_node_restarts_no_other_and_comes_after_them():
    init()
    output = init(FULL.replace('nodes.b-1 = "10.0.1.1"', 'nodes = { b-0 = "10.0.1.9", b-1 = "10.0.1.1" }'))
    assert "10.0.1.9:7700" in config_of("a-1").gossip.seeds
    assert "restart edge" not in output
    assert "for host in b-1 lb-1 lb-2 a-1 a-2 b-0; do" in output


def test_each_active_balancer_has_an_address_and_a_further_one_moves_no_other():
    def instances(host):
        text = Path("hosts", host, "etc/keepalived/keepalived.conf").read_text()
        return re.findall(
            r"virtual_router_id (\d+)\s+priority (\d+).*?virtual_ipaddress {\s+(\S+)", text, re.DOTALL
        )

    init()
    first = instances("lb-1")
    text = FULL.replace('"203.0.113.10"', '["203.0.113.10", "203.0.113.5"]')
    init(text)
    assert instances("lb-1") == [*first, ("52", "200", "203.0.113.5")]
    assert instances("lb-2") == [("51", "200", "203.0.113.10"), ("52", "250", "203.0.113.5")]
    assert config_of("a-2").dns.zone_addresses == ("203.0.113.10", "203.0.113.5")
    assert "a.cdn.test. IN A 203.0.113.5" in init(text.replace("name_servers", "# "))


def test_node_may_write_where_its_settings_say():
    init(FULL + 'cache.disk_path = "/srv/my cache"\nlog.access_path = "/data/100%/access.log"')
    unit = Path("hosts/a-1/etc/systemd/system/edge.service").read_text()
    assert "ReadWritePaths=/etc/edge '-/srv/my cache' -/data/100%%\n" in unit


def test_lost_keys_are_not_replaced():
    init()
    shutil.rmtree("hosts/keys")
    assert "cluster.key: is missing, but hosts have got it" in init(exit_code=2)


def test_node_overrides_zone_overrides_cluster():
    init(
        FULL
        + "[overrides.a-2]\nnode.capacity = 1\n[overrides.a]\nnode = { capacity = 2, tags = { lat = 19.10 } }"
    )
    assert [config_of(host).node.capacity for host in ("a-2", "a-1", "b-1")] == [1, 2, 3000]
    assert config_of("a-1").node.tags == {"lat": "19.10"}


def test_systemd_waits_for_a_long_drain():
    init(FULL + 'node.drain_s = "1m"')
    assert "TimeoutStopSec=210\n" in Path("hosts/a-1/etc/systemd/system/edge.service").read_text()


def test_named_files_go_to_the_nodes():
    Path("my $services.toml").write_text("# none")
    init(FULL + 'cache.services_file = "my $services.toml"')
    path = config_of("a-1").cache.services_file
    assert Path(f"hosts/a-1{path}").read_text() == "# none"
    assert f"node '{path}'" in Path("hosts/a-1/install").read_text()


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("http://10.0.0.10", "10.0.0.10", "1: origins: "),
        ("domain =", "domian =", "2: domian: no such field; did you mean domain?"),
        ('"cdn.test"', '"https://cdn.test"', "2: domain: "),
        ('"cdn.test"', "cdn.test", "2: the value of domain needs plain quotes"),
        ('a-1 = "203', 'a-9 = "203', "3: name_servers.a-9: no such node"),
        ('"cdn.test"', '"other.test"', "4: certificate: is not valid for other.test"),
        ("certificate_key", "# ", "4: certificate: the key of tls.crt is missing"),
        ("tls.crt", "tls.key", "4: certificate: tls.key has no certificate"),
        ("tls.key", "none.key", "5: certificate_key: none.key cannot be read"),
        ('"/live/"', '"live"', "6: signed: "),
        ('"/live/"', '""', "6: signed: "),
        ('["/live/"]', "true", "6: signed: "),
        ('address = "203.0.113.10"', "", "8: zones.a.address: several load balancers need an address"),
        ("a-2 =", '"../x" =', "9: zones.a.nodes.../x: '../x' is not a name"),
        ("a-2 =", "keys =", "9: zones.a.nodes.keys: the name keys is reserved"),
        ("a-2 =", "a-2.example.com =", "9: zones.a.nodes.a-2: needs a name without dots"),
        ("10.0.0.2", "10.0.0.256", "9: zones.a.nodes.a-2: '10.0.0.256' is not the IP address"),
        ("203.0.113.10", "2001:db8::1", "11: zones.a.address: 2001:db8::1 is IPv6"),
        ("192.0.2.0/24", "192.0.2.0/24 a b", "12: zones.a.networks: '192.0.2.0/24 a b' is not a network"),
        (
            "192.0.2.0/24",
            "192.0.2.0/24 10.1.0.0/16",
            "12: zones.a.networks: '192.0.2.0/24 10.1.0.0/16' is not",
        ),
        ("192.0.2.0/24", "192.0.2.1/24", "12: zones.a.networks: '192.0.2.1/24' is not a network"),
        (
            '"203.0.113.10"',
            '["1.1.1.1", "1.1.1.2", "1.1.1.3"]',
            "11: zones.a.address: has 3 addresses; name one for",
        ),
        ('"203.0.113.10"', '["1.1.1.1", "10.0.0.51"]', "11: zones.a.address: several load balancers need"),
        ("signed =", 'alertmanagers = ["10.0.0.5:9093"]\nsigned =', "6: alertmanagers: is not a URL"),
        ("[settings]", "[[services]]", "20: services: does not belong into this file; put it into a file"),
        ("balancers.b-1", "# ", "16: zones.b.balancers: is needed with a domain"),
        ("10.0.1.1", "10.0.0.1", "17: zones.b.nodes.b-1: 10.0.0.1 is used by zones.a.nodes.a-1"),
        ("[settings]", 'signed = "/vod/"', "20: zones.b.signed: no such field; move it above"),
        ("[settings]", "[overrides.c]", "20: overrides.c: no such zone or node"),
        ("3000", "-1", "21: settings.node.capacity: -1 is not a whole number"),
        ("capacity", "capacty", "21: settings.node.capacty: no such setting; did you mean node.capacity?"),
        ("node.capacity", "cache.origin", "21: settings.cache.origin: follows from origins"),
        ("node.capacity", "dns.records_file", "21: settings.dns.records_file: 3000 cannot be read"),
    ],
)
def test_mistake_is_named_with_its_line_and_nothing_is_written(old, new, message):
    assert f"c.toml:{message}" in init(FULL.replace(old, new), exit_code=2)
    assert not Path("hosts").exists()


def test_expired_certificate_is_refused(authority):
    authority.sign("tls", "cdn.test", "*.cdn.test", lasts=timedelta(days=-1))
    assert "c.toml:4: certificate: has expired" in init(exit_code=2)


def test_flags_of_one_node_are_refused():
    assert "--nginx: cannot be combined with --cluster" in init(FULL, "--nginx", exit_code=2)


@pytest.mark.integration
@needs("haproxy", "promtool")
def test_haproxy_and_prometheus_accept_their_files():
    init('alertmanagers = ["https://alerts.test/main", "http://10.0.0.5:9093"]\n' + FULL)
    file = Path("hosts/lb-1/etc/haproxy/haproxy.cfg")
    file.write_text(file.read_text().replace("/etc/", "hosts/lb-1/etc/"))
    subprocess.run(["haproxy", "-c", "-f", file], check=True)
    subprocess.run(["promtool", "check", "config", "hosts/monitoring/edge-prometheus.yaml"], check=True)


def test_full_disk_leaves_the_former_file_and_says_how_to_go_on():
    init()
    file = Path("hosts/a-2/etc/edge/edge.toml")
    before = file.read_bytes()
    file.with_suffix(".new").symlink_to("/dev/full")
    output = init(FULL.replace("3000", "4000"), exit_code=2)
    assert "No space left on device" in output
    assert "run this again" in output
    assert file.read_bytes() == before
    file.with_suffix(".new").unlink()
    assert changes(FULL.replace("3000", "4000")) == dict.fromkeys(["a-1", "a-2", "b-1"], RESTART)


@pytest.mark.parametrize("step", ["edge.hosts.folders._write_folder", "edge.cli.init_cluster._describe"])
def test_next_run_reports_the_changes_of_an_interrupted_one(step, monkeypatch):
    text = (
        FULL.replace("3000", "4000")
        .replace(', lb-2 = "10.0.0.51"', "")
        .replace('"10.0.0.2"', '"10.0.0.2", a-3 = "10.0.0.3"')
    )
    init()
    shutil.copytree("hosts", "before")
    expected = changes(text)
    shutil.rmtree("hosts")
    Path("before").rename("hosts")
    function = pkgutil.resolve_name(step)

    def interrupted(*arguments):
        function(*arguments)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(step, interrupted)
        init(text, exit_code=1)
    assert changes(text) == expected
    assert changes(text).keys() == {"lb-2"}  # its folder is still there


def test_run_is_refused_while_another_writes():
    init()
    before = all_files()
    with lock_folder(Path("hosts"), "test"):
        assert "another command writes into hosts" in init(FULL.replace("3000", "4000"), exit_code=2)
    assert all_files() == before


def test_keys_that_another_run_has_just_created_stay(monkeypatch):
    def after_another_run(*arguments):
        monkeypatch.setattr("edge.hosts.folders.cluster_files", cluster_files)
        write_folders(Path("c.toml"), Path("hosts"))
        return cluster_files(*arguments)

    monkeypatch.setattr("edge.hosts.folders.cluster_files", after_another_run)
    assert "has just written keys" in init(exit_code=2)
    assert Path("hosts/a-1/etc/edge/cluster.key").read_text() == Path("hosts/keys/cluster.key").read_text()
