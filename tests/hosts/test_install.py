"""The scripts and units on one host with systemd, HAProxy and keepalived. `make match` has a whole cluster."""

import asyncio
import re
import shutil
import tomllib
from pathlib import Path

import pytest

from certificates import Authority
from edge.config import field_types
from edge.demo.processes import edge_command
from edge.hosts.folders import write_folders
from edge.hosts.rendering import toml_value
from geoip import city, write_database
from loadtest.checks.match.commands import retry
from loadtest.checks.match.machine import SHARED, Machine
from loadtest.checks.match.wheels import CURRENT, ROOT, build_wheel
from loadtest.load.nodes.network import PROGRAMS, Host, run_network
from loadtest.load.nodes.program import Program
from needs import needs

pytestmark = [
    pytest.mark.speed,
    pytest.mark.timeout(400),
    needs(*PROGRAMS, "systemd-nspawn", "haproxy3", "keepalived", "nginx"),
]

HOST, FLOATING, ORIGIN = (
    Host(name, "", "", "", f"10.77.1.{n}") for name, n in (("a", 1), ("vip", 10), ("origin", 9))
)
NODE = f'origins = "http://{ORIGIN.address}"\n[zones.pune]\nnodes.a = "{HOST.address}"\n'
BALANCER = f'balancers = {{ a = "{HOST.address}", b = "10.77.1.2" }}\naddress = "{FLOATING.address}"\n'
PLAYLIST = "/live/main.m3u8"


@pytest.fixture
async def host(tmp_path):
    tmp_path.chmod(0o755)
    with run_network((HOST, ORIGIN), ()) as network:
        network.join_segment((HOST,), (FLOATING,))
        machine = Machine(HOST, network, tmp_path, tmp_path / "host.log")
        origin = edge_command("origin", f"--bind={ORIGIN.address}:80")
        try:
            with Program(*network.command_prefix(ORIGIN), *origin, log=tmp_path / "origin.log"):
                await asyncio.gather(machine.boot(), build_wheel(ROOT, tmp_path / CURRENT))
                await machine.provision()
                await machine.install_wheel(CURRENT)
                yield machine
        finally:
            machine.destroy()


@pytest.fixture
def install(host, tmp_path):
    async def install(description, edit="true"):
        """The output of the script for a description, which ends with its exit status."""
        (tmp_path / "cluster.toml").write_text(description)
        write_folders(tmp_path / "cluster.toml", tmp_path / "hosts")
        copy = f"rm -rf edge-host && cp -a {SHARED}/hosts/a edge-host && {edit}"
        return await host.run(f'{copy}; edge-host/install 2>&1 && echo status 0 || echo "status $?"')

    return install


async def plays(host, url):
    return (await host.ask(f"curl --silent --show-error --insecure --max-time 9 {url}{PLAYLIST}")).startswith(
        "#EXTM3U"
    )


async def test_host_is_as_before_after_failed_installs_and_after_uninstalling(host, install):
    await host.run("mkdir /etc/edge && echo mine >/etc/edge/s3-keys && systemctl enable --now haproxy")
    await host.run("systemctl disable keepalived && chmod 600 /etc/haproxy/haproxy.cfg")
    before = await host.snapshot()
    for description, edit, reason in (
        (NODE, "sed -i 's/^version=.*/version=9.9/' edge-host/install", "this folder is for edge 9.9"),
        (
            NODE + '[settings]\ncache.disk_path = "/srv/cache"',
            "mkdir /srv/cache",
            "/srv/cache cannot be written",
        ),
        # This fails last, when the node and HAProxy run already.
        (NODE + BALANCER, "sed -i 's/virtual_ipaddress/lost/' edge-host/etc/keepalived/*", "keepalived"),
    ):
        output = await install(description, edit)
        assert reason in output.partition("install: ")[2]
        assert output.endswith("status 1\n")
        assert await host.snapshot() == before, output
    await host.run("rm -r /etc/edge")
    before = await host.snapshot()
    assert (await install(NODE + BALANCER)).endswith("a is up to date\nstatus 0\n")
    assert await plays(host, f"http://{FLOATING.address}")
    assert "initcwnd 32" in await host.ask("ip route show default")
    worker = "$(pgrep --newest --uid haproxy)"
    assert (
        await host.ask(f"ps -o group= {worker}; readlink /proc/{worker}/root")
        == "haproxy\n/var/lib/haproxy\n"
    )
    await host.run("edge-uninstall")
    assert await host.snapshot() == before


@pytest.mark.nightly
async def test_host_gives_up_a_role_unless_its_zone_depends_on_it(host, install):
    haproxy_before = await host.ask("cat /etc/haproxy/haproxy.cfg")
    await install(NODE + BALANCER)
    before = await host.snapshot()
    output = await install(NODE + BALANCER.replace(', b = "10.77.1.2"', ""))
    assert f"http://{FLOATING.address}:80 was ready for viewers, and is no longer" in output
    assert await host.snapshot() == before
    await retry(lambda: host.ask(f"curl --fail --max-time 1 {FLOATING.address}/v1/ready"))
    assert (await install(NODE)).endswith("status 0\n")
    assert await host.ask("systemctl is-active haproxy keepalived edge") == "inactive\ninactive\nactive\n"
    assert await host.ask("cat /etc/haproxy/haproxy.cfg") == haproxy_before


@pytest.mark.nightly
async def test_first_node_of_a_new_cluster_stays_while_it_waits_for_its_seeds(host, install):
    output = await install(NODE + 'nodes.b = "10.77.1.2"\n[zones.delhi]\nnodes.c = "10.77.1.3"')
    assert "a takes no viewers yet" in output
    assert output.endswith("status 3\n")
    assert await host.ask("systemctl is-enabled edge && systemctl is-active edge") == "enabled\nactive\n"


@pytest.mark.nightly
async def test_interrupted_install_goes_back(host, install):
    await install(NODE)
    before = await host.snapshot()
    hang_up = "sed -i 's/^  apply_edge .*/  apply edge; kill -HUP $$/' edge-host/install"
    assert (await install(NODE + '[settings]\nlog.level = "debug"', hang_up)).endswith(
        "as before\nstatus 1\n"
    )
    assert await host.snapshot() == before


async def set_up_single_node(host, flags=""):
    """With the commands of the manual."""
    await host.run(
        f"edge init /etc/edge --name a --zone pune --address {HOST.address} --origin http://{ORIGIN.address} {flags}"
    )
    page = (ROOT / "docs/by-hand.md").read_text()
    steps = re.search(r"## Run\n.*?```sh\n(.*?)```", page, re.DOTALL)[1].replace("sudo ", "")
    await host.run(
        steps.replace("# turns on BBR", "|| true  # a container may not").replace(
            "--now edge ", "--now edge edge-nginx " if flags else "--now edge "
        )
    )
    await host.run("edge wait")


@pytest.mark.nightly
async def test_single_node_changes_to_a_cluster_file_with_its_key_and_orders(host, install, tmp_path):
    await set_up_single_node(host)
    await host.run("edge schedule add final --at +1h --expected-peak 10")
    key, before = await host.ask("cat /etc/edge/cluster.key"), await host.snapshot()
    assert "edge has ended" in await install(NODE + '[settings]\ngossip.backup_bind = "10.77.99.1:7702"')
    assert await host.snapshot() == before
    assert (await install(NODE)).endswith("status 0\n")
    assert await host.ask("cat /etc/edge/cluster.key") == key
    assert "final" in await host.ask("edge schedule list")
    assert await plays(host, f"http://{HOST.address}:7780")


def settings_in_the_manual():
    """All that its pages show, and the examples of paths in SETTINGS.md that a node writes to."""
    fields = {field.path: field for field in field_types()}
    found = {"log.access_path": "/var/log/edge/access.log", "identity.file": "/var/lib/edge/identity.pem"}
    assert all(path in (ROOT / "docs/SETTINGS.md").read_text() for path in found.values())
    found |= {  # the pages name these in their text
        "cache.disk_path": "/var/cache/edge",
        "dns.records_file": "/etc/edge/records.zone",
        "nginx.tls_tickets": True,
        "public.proxy_protocol_bind": "0.0.0.0:7784",
        "routing.places_file": "/etc/edge/places.txt",
        "signing.keys_file": "/etc/edge/keys.json",
        "signing.required_prefixes": ["/live/"],
    }
    for page in sorted((ROOT / "docs").rglob("*.md")):
        for block in re.findall(r"```toml\n(.*?)```", page.read_text(), re.DOTALL):
            tables = tomllib.loads(block.replace('"10.0.0.1:', f'"{HOST.address}:'))
            for section, table in tables.get("settings", tables).items():
                pairs = table.items() if isinstance(table, dict) else ()
                found |= {
                    f"{section}.{name}": value for name, value in pairs if f"{section}.{name}" in fields
                }
    copied = [path for path in found if path.endswith("_file")]  # by `edge init`, if they are relative
    return found | {path: str(Path("/etc/edge", found[path])) for path in copied}


@pytest.mark.nightly
@pytest.mark.parametrize("backend", ["embedded", "nginx"])
async def test_settings_of_the_manual_work_under_the_units(host, tmp_path, backend):
    settings = settings_in_the_manual()
    assert len(settings) > 30
    # Only the other machines that it names do not exist here.
    settings |= {
        "cache.origins": [f"http://{ORIGIN.address}"],
        "admin.advertise": f"https://{HOST.address}:7701",
    }
    settings |= {
        "node.name": "a",
        "gossip.bind": f"{HOST.address}:7700",
        "gossip.keys_file": "/etc/edge/cluster.key",
    }
    settings |= {
        "node.state_path": "/var/lib/edge",
        "cache.backend": backend,
        "nginx.folder": "/var/lib/edge/nginx",
    }
    settings["identity.signatures"] = "verify"
    if backend == "embedded":
        del settings["nginx.tls_tickets"]
    root, authority = tmp_path / "root", Authority(tmp_path)
    certificate, key = authority.sign("tls", HOST.address, "*.cdn.example.com", unit="operate")
    contents = {
        "tls.crt": certificate.read_text(),
        "tls.key": key.read_text(),
        "ca.crt": authority.ca_file.read_text(),
        "places.txt": "192.0.2.0/24 pune\n",
        "admin.token": "a-long-random-word-for-this-test\n",
        "s3-keys": "AWS_ACCESS_KEY_ID=AKIAEXAMPLE\nAWS_SECRET_ACCESS_KEY=example-secret\n",
        "records.zone": "",
        "services.toml": '[[services]]\nname = "images"\npaths = ["/img/"]\n',
    }
    paths = {
        one
        for path, value in settings.items()
        for one in (value if path.endswith("_files") else [value])
        if path.endswith(("_file", "_files"))
    }
    for path in map(Path, paths - {"/etc/edge/cluster.key", "/etc/edge/keys.json"}):
        file = root / path.relative_to("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".mmdb":
            write_database(file, {"192.0.2.0/24": city("IN", 18.5, 73.9)})
        else:
            file.write_text(contents[file.name])
    (root / "etc/edge/edge.toml").write_text(
        "".join(f"{path} = {toml_value(one)}\n" for path, one in settings.items())
    )
    shutil.copy(certificate, tmp_path / "client.crt")
    await set_up_single_node(host, "--nginx" * (backend == "nginx"))
    await host.run(f"""
        cp -r {SHARED}/root/etc/edge /etc && cp -r {SHARED}/root/var/lib/GeoIP /var/lib
        edge keygen --jwks HS256 --to /etc/edge/keys.json && chown -R edge: /etc/edge
        printf '#!/bin/sh\\necho $2 >/var/lib/edge/cue\\n' >/usr/local/bin/on-cue && chmod +x /usr/local/bin/on-cue
        systemctl restart edge {"edge-nginx" * (backend == "nginx")}""")
    admin = f"--cert {SHARED}/client.crt --key {SHARED}/tls.key"
    await host.run(f"edge wait --timeout 40s {admin} || {{ journalctl -u 'edge*' | tail -n 20; false; }}")
    sign = f"edge sign-url https://{HOST.address}{PLAYLIST} --key-file /etc/edge/keys.json"
    assert (await host.run(f'curl --silent --show-error --insecure "$({sign})"')).startswith("#EXTM3U")
    await host.run(f"edge event cue wicket {admin}")
    await retry(
        lambda: host.ask("grep -q wicket /var/lib/edge/cue && grep -q main.m3u8 /var/log/edge/access.log")
    )
    await host.run("test -s /var/lib/edge/identity.pem && test -s /var/cache/edge/journal")
    assert await host.ask("systemctl show --property=NRestarts --value edge") == "0\n"
