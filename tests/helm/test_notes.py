"""The notes that Helm prints after an installation."""

import pytest

from helm.render import Where, example, render

QUIET = "origin.url=http://a,gossip.existingSecret=ring,monitoring.serviceMonitor.enabled=true"
QUIET += ",config.admission.kbps=1000000"
NO_DISCOVERY = "discovery.kubernetes.enabled=false"


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ("", "  kubectl -n video exec edge-0 -c edge -- edge members\n"),
        ("", "  kubectl -n video port-forward edge-0 7701:7701\n"),
        ("", "  kubectl -n video get secret edge-admin -o jsonpath='{.data.token}'"),
        ("", "  helm -n video test edge\n"),
        ("", "Give players the address /v1/route/<path>,"),
        ("domain=tv.example.com", "  http://tv.example.com/v1/route/live/main.m3u8\n"),
        ("", "With them, set gossip.existingSecret"),
        ("", "  http://edge.video.svc.cluster.local:80/v1/route/live/main.m3u8\n"),
        (example("nodeport"), "  https://edge.example.com/v1/route/live/main.m3u8\n"),
        (example("nodeport"), "  live.example.com/v1/route/live/main.m3u8 through the Gateway\n"),
        (
            "public.advertise=podIP",
            "public.advertise is podIP: viewers are redirected to the pod's own address",
        ),
        ("public.advertise=template", "Each name must resolve to the Service of that pod"),
        (example("ingress"), "Each name must resolve to the Ingress or the Gateway"),
        ("public.advertise=hostPort", "open that port in the\nnodes' firewall"),
    ],
)
def test_instructions(values, text):
    assert text in render(values).notes


@pytest.mark.parametrize(
    ("values", "warnings"),
    [
        ("", []),
        (f"{NO_DISCOVERY},config.node.zone=pune", []),
        (NO_DISCOVERY, ["the nodes do not know their zones"]),
        ("gossip.existingSecret=", []),
        ("config.admission.kbps=0", []),
        ("replicas=1", ["there is only one replica"]),
        ("origin.url=", ["no origin is configured"]),
        ("origin.url=,origin.servers[0].url=http://a", []),
        ("config.identity.signatures=off", ["config.identity.signatures is off"]),
        ("resources.limits.cpu=1", ["resources.limits.cpu is set"]),
        ("minReadySeconds=2", ["minReadySeconds is 2"]),
        ("monitoring.serviceMonitor.enabled=false", ["nothing scrapes the pods"]),
        ("admin.tls.secretName=a", ["admin.tls.peerName is not set"]),
        ("admin.tls.secretName=a,admin.tls.peerName=b", []),
        ("public.tls.secretName=a", ["public.advertise is podIP", "public.tls.peerName is not set"]),
        ("public.tls.secretName=a,public.tls.peerName=b", ["public.advertise is podIP"]),
        ("public.tls.secretName=a,public.advertise=hostPort", ["public.tls.peerName is not set"]),
        ("public.tls.secretName=a,public.advertise=template", []),
    ],
)
def test_warnings(values, warnings):
    found = render(f"{QUIET},{values}".rstrip(",")).notes.split("WARNING: ")[1:]
    assert len(found) == len(warnings)
    assert all(expected in text for expected, text in zip(warnings, found, strict=True))


def test_a_missing_prometheus_operator_is_reported():
    notes = render("", Where(custom=())).notes
    assert "no Prometheus operator (monitoring.coreos.com/v1 is missing)" in notes
