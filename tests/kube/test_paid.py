"""The reference's paid match with TLS in the pods: countries, its own certificate, revocations, and the access log."""

import json

import pytest

from certificates import Authority
from edge.state.orders.revocations import subscriber_id
from helm.render import documented_values, merged
from kube.commands import kubectl, until
from kube.releases import SMALL, Release, run_helm_test
from public.signing.signer import Signer

HOST = "live.example.com"
SERVED, REFUSED = (f"{status} https://www.example.com" for status in (200, 403))
# Requests a path twice from the pod's own nginx, as a trusted proxy; the certificate must be that of the host.
_GET = f"""
import http.client, socket, ssl, sys
path, address, authority = sys.argv[1:]
for _ in range(2):
    connection = http.client.HTTPConnection("{HOST}")
    tls = ssl.create_default_context(cadata=authority)
    connection.sock = tls.wrap_socket(socket.create_connection(("127.0.0.1", 7780), 10), server_hostname="{HOST}")
    connection.request("GET", path, headers={{"X-Forwarded-For": address, "Origin": "https://www.example.com"}})
    response = connection.getresponse()
print(response.status, response.headers["Access-Control-Allow-Origin"])
"""


@pytest.mark.timeout(900)
def test_the_example_of_a_paid_match(new_namespace, tmp_path):
    release, authority, signer = (
        Release(new_namespace("paid")),
        Authority(tmp_path),
        Signer(tmp_path, "ES256"),
    )
    create = ("create", "secret", "-n", release.namespace)
    for name, host in (("web", "edge.example.com"), ("live-tls", HOST)):
        certificate, key = authority.sign(name, host)
        files = (f"tls.crt={certificate}", f"tls.key={key}", f"ca.crt={authority.ca_file}")
        kubectl(*create, "generic", name, *(f"--from-file={one}" for one in files))
    places = "--from-literal=places.csv=network,country\n1.0.0.0/8,IN\n2.0.0.0/8,US\n"
    kubectl(*create, "generic", "edge-signing", f"--from-file=keys.json={signer.file}", places)
    routing = {
        "places_file": "/etc/edge/mounts/signing/places.csv",
        "geoip_files": [],
        "trusted_proxies": ["127.0.0.1"],
    }
    changes = {
        "replicas": 2,
        "demo": {"origin": {"enabled": True}},
        "public": {"tls": {"secretName": "web", "peerName": "edge.example.com", "caKey": "ca.crt"}},
        "config": {"routing": routing},
        "mounts": {"geoip": None, "tls": {"secret": {"secretName": "live-tls"}}},
        "servicesByName": {
            "live": {
                "tls_cert_file": "/etc/edge/mounts/tls/tls.crt",
                "tls_key_file": "/etc/edge/mounts/tls/tls.key",
            }
        },
    }
    release.install(merged(merged(documented_values("paid.yaml"), SMALL), changes))
    pods = [pod.name for pod in release.pods()]

    def answers(subscriber, address="1.0.0.1"):
        token = signer.token(sub=subscriber, cdniuc=rf"regex:https://{HOST}/live/.*")
        arguments = (
            f"/live/v240/playlist.m3u8?URISigningPackage={token}",
            address,
            authority.ca_file.read_text(),
        )
        return {release.execute(pod, "python3", "-c", _GET, *arguments).strip() for pod in pods}

    assert answers("alice") == answers("bob") == {SERVED}
    assert answers("alice", "2.0.0.1") == {REFUSED}
    assert release.edge(pods[0], "revoke", "subscriber", "bob", "--wait", "10")["reached"] == pods
    assert release.edge(pods[1], "shared-tokens")["missing"] == []
    until(lambda: answers("bob") == {REFUSED}, 10, "the subscriber is refused")
    lines = kubectl("logs", pods[0], "-c", "edge", "-n", release.namespace).splitlines()
    entries = [json.loads(line) for line in lines if '"subscriber_id"' in line]
    assert [one["status"] for one in entries if one["subscriber_id"] == subscriber_id("alice")] == [200, 200]

    release.upgrade({"config": {"log": {"access_addresses": "short"}}})  # new pods, with empty volumes
    assert (answers("bob"), answers("alice")) == ({REFUSED}, {SERVED})
    kubectl("delete", "pods", "-n", release.namespace, "-l", release.selector)  # all at once
    release.wait_for_rollout()
    assert (answers("bob"), answers("alice")) == ({REFUSED}, {SERVED})
    run_helm_test(release)
