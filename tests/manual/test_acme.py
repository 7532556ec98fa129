"""certbot gets and renews a certificate by the recipe of docs/tls.md, from Pebble, which asks a node's name server.

`rsync` and `ssh` are mocks: a host is a folder, and installing copies the files into place.
"""

import json
import re

import pytest
from cryptography import x509

from certificates import Authority
from manual.pages import blocks
from manual.shell import open_shell
from needs import needs
from wait import PATIENCE_S

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.integration,
    needs("certbot", "pebble", "openssl", "kdig", "curl", "unshare", "ip"),
]

CLUSTER = """
origins = ["http://10.0.0.9"]
domain = "cdn.example.com"
name_servers = { pune-1 = "10.0.0.1" }
certificate = "cdn.pem"

[zones.pune]
nodes = { pune-1 = "10.0.0.1" }
balancers = { lb-1 = "10.0.0.50", lb-2 = "10.0.0.51" }
address = "10.0.0.10"

[overrides.pune-1]
dns.records_file = "records.zone"
"""
MOCKS = {
    "rsync": 'host=${3%:*}; [ ! -e "$TOP/$host.down" ] && cp -r "$2." "$TOP/$host"',
    "ssh": 'echo $1 >> "$TOP/installed"',
}
CERTBOT = (
    "--server https://127.0.0.1:14000/dir --config-dir acme --work-dir acme --logs-dir acme --non-interactive"
)


class Site:
    """The operator's folder /etc/cdn, the hosts, and the authority."""

    def __init__(self, shell, top):
        self._shell, self.top = shell, top

    def run(self, command, status=0):
        output = self._shell(f"({self.localize(command.strip())}) </dev/null; echo $?")
        assert output.split()[-1] == str(status), output
        return output

    def localize(self, text):
        return text.replace("/etc/cdn", f"{self.top}/cdn").replace("sudo certbot", f"certbot {CERTBOT}")

    def wait_for(self, command):
        self.run(f"timeout {PATIENCE_S} sh -c 'until {command}; do sleep 0.2; done' || ! cat *.log")

    def write_files(self, hook):
        for folder in ("cdn", "bin"):
            (self.top / folder).mkdir()
        (self.top / "cdn/cluster.toml").write_text(CLUSTER)
        (self.top / "cdn/records.zone").touch()
        scripts = {f"bin/{name}": f"#!/bin/sh\n{text}\n" for name, text in MOCKS.items()}
        for name, text in (scripts | {"cdn/hook": hook}).items():
            (self.top / name).write_text(text)
            (self.top / name).chmod(0o755)
        self._shell(f"export TOP={self.top} PATH={self.top}/bin:$PATH; ip address add 10.0.0.0/24 dev lo")

    def start_name_server(self):
        self.run("cp -r cdn/hosts/pune-1 .")
        settings = (self.top / "pune-1/etc/edge/edge.toml").read_text()
        (self.top / "edge.toml").write_text(re.sub('"/(etc|var)/', rf'"{self.top}/pune-1/\1/', settings))
        (self.top / "pune-1/var/lib/edge").mkdir(parents=True)
        self._shell("edge run --config edge.toml --cache-backend embedded > edge.log 2>&1 &")
        self.wait_for("kdig +short @10.0.0.1 cdn.example.com SOA | grep -q ns1")

    def start_pebble(self):
        authority = Authority(self.top)
        certificate, key = map(str, authority.sign("pebble", "127.0.0.1"))
        settings = {"listenAddress": "127.0.0.1:14000", "certificate": certificate, "privateKey": key}
        (self.top / "pebble.json").write_text(json.dumps({"pebble": settings}))
        # By default, Pebble adds random delays and errors, and skips some challenges of a renewal.
        variables = "PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 PEBBLE_AUTHZREUSE=0"
        self._shell(f"{variables} pebble -config pebble.json -dnsserver 10.0.0.1:53 > pebble.log 2>&1 &")
        self._shell(f"export REQUESTS_CA_BUNDLE={authority.ca_file}")
        self.wait_for("curl -sko /dev/null https://127.0.0.1:14000/dir")

    def installs(self):
        """The hosts that were installed since the last call."""
        hosts = (self.top / "installed").read_text().split()
        (self.top / "installed").unlink()
        return hosts

    def certificate_at(self, host):
        return x509.load_pem_x509_certificate((self.top / host / "etc/haproxy/edge.pem").read_bytes())


def test_certbot_gets_and_renews_the_certificate(tmp_path):
    hook, certbot, self_signed = (block.text for block in blocks("docs/tls.md") if block.language == "sh")
    with open_shell(tmp_path) as shell:
        site = Site(shell, tmp_path)
        site.write_files(hook)
        site.run(f"cd cdn; {self_signed} edge init hosts --cluster cluster.toml")
        site.start_name_server()
        site.start_pebble()
        settings = (tmp_path / "pune-1/etc/edge/edge.toml").read_text()

        site.run(f"{certbot.strip()} --agree-tos --register-unsafely-without-email")
        first = site.certificate_at("lb-1")
        assert "Pebble" in first.issuer.rfc4514_string()
        assert site.certificate_at("lb-2") == first
        site.installs()

        (tmp_path / "lb-1.down").touch()
        site.run("sudo certbot renew --force-renewal --no-random-sleep-on-renew")
        assert site.installs() == ["pune-1", "pune-1", "lb-2", "pune-1"]  # two challenges, then the rest
        assert site.certificate_at("lb-1") == first != site.certificate_at("lb-2")
        site.run("/etc/cdn/hook", status=1)
        (tmp_path / "lb-1.down").unlink()
        site.run("/etc/cdn/hook")
        assert site.installs() == ["lb-1"]
        assert site.certificate_at("lb-1") == site.certificate_at("lb-2")

        assert "NXDOMAIN" in site.run("kdig @10.0.0.1 _acme-challenge.cdn.example.com TXT")
        assert (
            tmp_path / "pune-1/etc/edge/edge.toml"
        ).read_text() == settings  # so the node is not restarted
