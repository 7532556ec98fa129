"""nginx as the second container of a pod, TLS on the public port, and several origins."""

import getpass
import json
import subprocess
from pathlib import Path

import pytest

from certificates import Authority
from edge import app
from edge.config.nginx import NginxConfig
from edge.nginx.config import render as nginx_config
from helm.render import CHART, CI, example, mounts, render
from needs import needs
from wait import PATIENCE_S


def nginx(values=""):
    return render(values).container("nginx")


def test_nginx_serves_viewers_and_asks_the_node_over_loopback():
    made = render()
    assert [one["name"] for one in nginx()["ports"]] == ["http-public"]
    assert [one["name"] for one in made.edge["ports"]] == ["udp-gossip", "http-admin"]
    assert (made.config().cache.backend, made.config().public.bind) == ("nginx", "0.0.0.0:7780")
    v4, v6, default = made.config().nginx, render("ipFamily=IPv6").config().nginx, NginxConfig()
    assert (v4.bind, v4.status_bind) == (default.bind, default.status_bind)
    assert (v6.bind, v6.status_bind) == ("[::1]:7781", "[::1]:7782")


def test_without_nginx_the_node_serves_viewers():
    made = render("nginx.enabled=false")
    assert [one["name"] for one in made.edge["ports"]] == ["udp-gossip", "http-admin", "http-public"]
    assert made.config().cache.backend == "embedded"
    assert not [path for path, text in made.texts.items() if "nginx" in text.lower()]


def test_both_containers_share_the_cache_the_user_and_the_restrictions():
    made = render("public.tls.secretName=web")
    container, folder = made.container("nginx"), made.env["EDGE_NGINX_FOLDER"]
    assert mounts(made.edge)["cache"] == mounts(container)["cache"] == ("/var/cache/edge", False)
    assert folder.startswith("/var/cache/edge/")
    assert folder in container["command"]
    assert container["securityContext"] == made.edge["securityContext"]
    assert "runAsUser" not in container["securityContext"]
    read_only = {name: read_only for name, (_, read_only) in mounts(container).items()}
    assert read_only == {"config": True, "nginx": True, "tls": True, "cache": False}


@pytest.mark.parametrize(
    ("size", "nginx_bytes", "disk_bytes"), [("8Gi", 4 << 30, 2 << 30), ("10G", 5 * 10**9, 25 * 10**8)]
)
def test_shares_of_the_cache_volume(size, nginx_bytes, disk_bytes):
    config = render(f"cache.disk=true,cache.volume.size={size}").config()
    assert (config.nginx.max_bytes, config.cache.disk_max_bytes) == (nginx_bytes, disk_bytes)
    assert not render(f"cache.volume.size={size}").config().cache.disk_path


def test_an_init_container_writes_the_configuration_from_the_settings_of_the_node():
    made = render("extraEnv[0].name=EDGE_NODE_REGION,extraEnv[0].value=west")
    (init,) = made.pod["initContainers"]
    assert init["args"][:3] == ["nginx-config", *made.edge["args"][1:]]
    assert (init["env"], init["image"]) == (made.edge["env"], made.edge["image"])
    assert init["args"][-1] in nginx()["command"]
    assert mounts(init)["nginx"] == (str(Path(init["args"][-1]).parent), False)


@needs("nginx")
@pytest.mark.parametrize("path", CI, ids=lambda path: path.stem.removesuffix("-values"))
def test_nginx_accepts_the_configuration_of_the_example_values(path, tmp_path):
    made = render(path).last_zone()
    replaced = {"EDGE_NGINX_FOLDER": str(tmp_path), "EDGE_NGINX_USER": getpass.getuser()}
    replaced["EDGE_NGINX_HTTP3"] = (
        "false"  # the nginx of Debian 12 does not know it; tests/kube/test_nginx.py does
    )
    if "EDGE_PUBLIC_TLS_CERT_FILE" in made.env:
        files = map(str, Authority(tmp_path).sign("web", "edge.example.com"))
        replaced |= zip(("EDGE_PUBLIC_TLS_CERT_FILE", "EDGE_PUBLIC_TLS_KEY_FILE"), files, strict=True)
    (tmp_path / "nginx.conf").write_text(nginx_config(made.config(**replaced)), "utf-8")
    command = ["nginx", "-t", "-p", tmp_path, "-c", tmp_path / "nginx.conf"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode == 0, done.stderr


def test_the_container_runs_the_script_of_the_chart():
    """tests/nginx/test_script.py tests the script."""
    script = render().one("ConfigMap", "node")["data"]["nginx.sh"]
    assert script.strip() == (CHART / "files/nginx.sh").read_text("utf-8").strip()
    assert nginx()["command"][:2] == ["/bin/sh", f"{mounts(nginx())['config'][0]}/nginx.sh"]


@pytest.mark.parametrize(("drain_s", "grace_s"), [(0.5, 30), (5, 30), (20, 60)])
def test_nginx_outlives_the_draining_node_and_stops_in_time(drain_s, grace_s):
    values = {"config": {"node": {"drain_s": drain_s}}, "terminationGracePeriodSeconds": grace_s}
    env = {one["name"]: float(one["value"]) for one in nginx(values)["env"]}
    assert drain_s < env["LEAVE_AFTER_S"] < drain_s + app.LINGER_S
    assert env["CLOSE_S"] == max(app.CLOSE_S, drain_s)
    assert env["LEAVE_AFTER_S"] + env["CLOSE_S"] < grace_s - 4


def test_nginx_has_only_a_liveness_probe():
    """The node is ready only while nginx answers: tests/nginx/test_serving.py."""
    assert nginx()["livenessProbe"]["tcpSocket"] == {"port": "http-public"}
    assert "readinessProbe" not in nginx()


@pytest.mark.parametrize("enabled", ["true", "false"])
def test_tls_files_come_from_a_secret_and_can_change(enabled):
    tls = {"secretName": "web", "certKey": "web.pem", "caKey": "ca.crt", "peerName": "edge.example.com"}
    made = render({"public": {"tls": tls}, "nginx": {"enabled": enabled == "true"}})
    public, folder = made.config().public, mounts(made.edge)["tls"][0]
    assert (public.tls_cert_file, public.tls_key_file) == (f"{folder}/web.pem", f"{folder}/tls.key")
    assert (public.tls_ca_file, public.tls_peer_name) == (f"{folder}/ca.crt", "edge.example.com")
    assert {"name": "tls", "secret": {"secretName": "web", "defaultMode": 0o440}} in made.pod["volumes"]
    for one in made.pod["containers"]:
        assert mounts(one)["tls"] == (folder, True)
        assert "subPath" not in json.dumps(one["volumeMounts"])
        assert one["name"] != "nginx" or one["command"][4:] == [public.tls_cert_file, public.tls_key_file]
    assert len(nginx()["command"]) == 4


@pytest.mark.parametrize("advertise", ["podIP", "template", "hostPort"])
def test_with_tls_all_public_urls_are_https(advertise):
    made = render(f"public.tls.secretName=web,public.advertise={advertise}")
    assert made.config().public.advertise.startswith("https://")
    ports = [port for one in made.all("Service") for port in one["spec"]["ports"]]
    assert {one["appProtocol"] for one in ports if one["name"] == "http-public"} == {"https"}
    for pod in made.all("Pod", "test"):
        assert {"name": "CHECK_SERVICE", "value": "https://edge:80"} in pod["spec"]["containers"][0]["env"]
    assert "  https://edge.video.svc.cluster.local:80/v1/route" in made.notes


HTTP3 = "public.tls.secretName=web,config.nginx.http3=true,public.advertise="


def test_http_3_opens_the_public_port_for_udp_as_well():
    made = render(f"{HTTP3}hostPort,public.hostPort.port=443")
    host_ports = {
        (one["containerPort"], one["hostPort"], one["protocol"]) for one in made.ports if "hostPort" in one
    }
    assert host_ports == {(7780, 443, "TCP"), (7780, 443, "UDP")}
    rules = made.one("NetworkPolicy", "node")["spec"]["ingress"]
    assert {"ports": [{"port": 7780, "protocol": "TCP"}, {"port": 7780, "protocol": "UDP"}]} in rules


@pytest.mark.parametrize(
    ("kind", "numbers"), [("NodePort", {443, 30443}), ("LoadBalancer", {443, 30443}), ("ClusterIP", {443})]
)
def test_http_3_has_the_numbers_of_the_tcp_port_in_services(kind, numbers):
    ports = "service.port=443,service.nodePort=30443,public.podService.nodePortBase=30443"
    made = render(f"{HTTP3}template,{ports},service.type={kind},public.podService.type={kind}")
    for one in (made.one("Service", "public"), made.all("Service", "pod")[0]):
        tcp, udp = one["spec"]["ports"]
        assert (tcp["protocol"], udp["protocol"], udp["targetPort"]) == ("TCP", "UDP", "udp-public")
        for port in (tcp, udp):
            assert {port["port"], port.get("nodePort", 443)} == numbers


@pytest.mark.parametrize(
    "values", ["", "public.tls.secretName=web", "nginx.enabled=false,config.nginx.http3=true"]
)
def test_without_http_3_the_public_port_is_only_open_for_tcp(values):
    made = render(values)
    assert "udp-public" not in {one["name"] for one in made.ports}
    assert len(made.one("Service", "public")["spec"]["ports"]) == 1


def test_several_origins():
    config = render(example("tls")).config()
    assert config.cache.origins == (
        "https://origin-a.example.com;priority=1;weight=2",
        "https://origin-b.example.com:8443;priority=1;weight=1",
        "http://backup.example.com;priority=2;weight=1",
    )
    assert config.origin.check_path == "/healthz"


@pytest.mark.parametrize("has_nginx", ["true", "false"])
def test_only_the_optional_container_that_tunes_tcp_has_privileges(has_nginx):
    plain, tuned = (
        render(f"nginx.enabled={has_nginx}{more}").one("StatefulSet", "node")["spec"]["template"]["spec"]
        for more in ("", ",tuneTcp=true")
    )
    added, *others = tuned["initContainers"]
    assert (others, tuned["containers"]) == (plain.get("initContainers", []), plain["containers"])
    assert (added["args"], added.get("volumeMounts")) == (["tune-tcp"], None)
    assert added["securityContext"]["capabilities"] == {"drop": ["ALL"], "add": ["NET_ADMIN"]}
    assert "NET_ADMIN" not in str(plain)
