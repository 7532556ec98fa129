import getpass
import re
import subprocess
import sys

import pytest

from edge.config import Source, load
from edge.model import ConfigError
from needs import needs
from nginx.configs import TLS, USED, for_installed_nginx, rendered
from wait import PATIENCE_S


@pytest.mark.integration
@needs("nginx")
@pytest.mark.parametrize(
    "settings",
    [
        {},
        {"public__bind": "[::1]:7780", "nginx__bind": "[::1]:7781", "nginx__status_bind": "[::1]:7782"},
        {"public__bind": "0.0.0.0:7780", "public__advertise": "http://pune.example"},
        {"public__bind": "[::]:7780", "public__advertise": "http://pune.example"},
        {"nginx__recorded": "/vod/,/archive/", "nginx__workers": "3", "nginx__objects_max": "1000"},
        {"nginx__recorded": "/vod/", "cache__services_file": "services.toml"},
    ],
    ids=["defaults", "IPv6", "open", "dual stack", "more", "services"],
)
def test_nginx_accepts_the_configuration(tmp_path, settings):
    conf = tmp_path / "nginx.conf"
    shared = tmp_path / "shared"
    shared.mkdir()
    text = rendered(**settings, nginx__folder=str(shared), nginx__user=getpass.getuser())
    conf.write_text(for_installed_nginx(text))
    command = ["nginx", "-t", "-e", "stderr", "-p", str(shared), "-c", str(conf)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == 0, done.stderr
    assert "[warn]" not in done.stderr
    assert "[alert]" not in done.stderr


def test_nginx_accepts_both_families_at_the_ipv6_wildcard():
    """As this process does there."""
    text = rendered(public__bind="[::]:7780", public__advertise="http://pune.example")
    assert "listen [::]:7780 backlog=4096;" in text
    assert "listen 0.0.0.0:7780 backlog=4096;" in text


def test_http_3_is_offered_in_addition():
    """tests/kube/test_nginx.py uses it; the nginx of Debian 12 does not have it."""
    bind = {"public__bind": "[::]:7780", "public__advertise": "https://pune.example:8443"}
    without, text = (rendered(**TLS, **bind, nginx__http3=http3) for http3 in ("false", "true"))
    assert not any(word in without for word in ("quic", "Alt-Svc", "worker_shutdown_timeout"))
    for address in ("[::]:7780", "0.0.0.0:7780"):
        assert f"listen {address} ssl http2 backlog=4096;" in text
        assert f"listen {address} quic reuseport;" in text
    assert '"" $host:8443;' in text


def test_command_prints_the_configuration(tmp_path):
    file = tmp_path / "edge.toml"
    file.write_text('[node]\nname = "pune"\n[nginx]\nfolder = "/shared"\n')
    command = [sys.executable, "-m", "edge", "nginx-config", "--config", str(file)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=True)
    assert done.stdout == for_installed_nginx(rendered())


def test_command_writes_the_configuration_to_a_file(tmp_path):
    command = [sys.executable, "-m", "edge", "nginx-config", "--node-name=pune", "--nginx-folder=/shared"]
    file = tmp_path / "nginx.conf"
    done = subprocess.run(
        [*command, f"--to={file}"], capture_output=True, text=True, timeout=PATIENCE_S, check=True
    )
    assert (done.stdout, file.read_text()) == ("", for_installed_nginx(rendered()))
    done = subprocess.run(
        [*command, f"--to={tmp_path}/none/nginx.conf"],
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "--to: " in done.stderr


@pytest.mark.parametrize(
    ("settings", "field"),
    [
        ({"nginx.folder": ""}, "nginx.folder"),
        ({"nginx.folder": "/a b"}, "--nginx-folder"),
        ({"public.bind": "127.0.0.1:0"}, "public.bind"),
        ({"nginx.bind": "0.0.0.0:7781"}, "nginx.bind"),
        ({"nginx.status_bind": "10.0.0.1:80"}, "nginx.status_bind"),
        ({"nginx.recorded": "/vod/,x;y"}, "nginx.recorded"),
        ({"nginx.tls_tickets": "true"}, "nginx.tls_tickets"),
        ({"nginx.http3": "true"}, "nginx.http3"),
        ({"public.tls_cert_file": "tls.crt", "public.tls_key_file": "/tls.key"}, "public.tls_cert_file"),
        ({"public.tls_cert_file": "/tls.crt", "public.tls_key_file": "/a;b"}, "public.tls_key_file"),
    ],
)
def test_settings_that_nginx_cannot_use_are_rejected(settings, field):
    with pytest.raises(ConfigError, match=f"^{field}"):
        load(Source.flags({**USED, **settings}))


def test_nginx_settings_are_not_checked_for_the_embedded_cache():
    load(Source.flags({"node.name": "pune", "public.bind": "127.0.0.1:0", "nginx.bind": "0.0.0.0:1"}))


def test_idle_connections_last_longer_only_behind_http_proxies():
    proxied = {"routing__trusted_proxies": "10.0.0.0/8"}
    assert "keepalive_timeout 65s;" in rendered()
    assert "keepalive_timeout 620s;" in rendered(**proxied)
    assert "keepalive_timeout 65s;" in rendered(**proxied, public__proxy_protocol_bind="127.0.0.1:7784")


def test_connection_of_a_low_latency_viewer_lasts_for_a_day():
    limits = dict(re.findall(r"^ *keepalive_(time|requests) (\w+);", rendered(), re.MULTILINE)[:2])
    assert limits["time"] == "24h"
    assert int(limits["requests"]) > 8 * 86_400  # parts and playlists of two tracks, twice a second
