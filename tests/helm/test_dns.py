"""The values for routing by DNS. tests/kube/test_reference.py tries them on a cluster."""

import pytest

from edge.dns.records import static_records
from helm.render import documented_values, merged, render

VALUES = documented_values("production.yaml", "cities.yaml", "dns.yaml")


def test_pods_answer_behind_an_address_that_stays():
    made = render(VALUES)
    pune = made.of_zone("pune")
    config, service = pune.config().dns, made.all("Service", "dns")[0]["spec"]
    assert (config.domain, config.bind) == ("live.example.com", ("0.0.0.0:7753",))
    assert config.zone_addresses == ("192.0.2.10",)
    assert "*.live.example.com" in [rule["host"] for rule in made.one("Ingress")["spec"]["rules"]]
    assert (service["loadBalancerIP"], service["externalTrafficPolicy"]) == (config.servers[0], "Local")
    allowed = [
        port
        for rule in made.one("NetworkPolicy", "node")["spec"]["ingress"]
        if "from" not in rule
        for port in rule["ports"]
    ]
    assert [
        one["protocol"]
        for one in service["ports"]
        if {"port": one["targetPort"], "protocol": one["protocol"]} in allowed
    ] == ["UDP", "TCP"]
    records = static_records(config, pune.one("ConfigMap", "node")["data"]["records.zone"])
    assert b"_acme-challenge" in {name[0] for name in records.by_name}


def test_new_records_restart_no_pod():
    without = render(merged(VALUES, {"dns": {"records": []}}))
    assert without.all("StatefulSet") == render(VALUES).all("StatefulSet")


@pytest.mark.parametrize(
    ("dns", "reason"),
    [
        ({"zoneAddresses": []}, "dns.zoneAddresses"),
        ({"port": 7780}, "no other port"),
        ({"servers": []}, "need dns.servers"),
        ({"domain": "other.example.com"}, r"add other.example.com and \*.other.example.com"),
        ({"loadBalancers": {"ns3": {}}}, "an address that stays"),
    ],
)
def test_values_that_cannot_work_are_refused(dns, reason):
    one_zone = {
        "dns": VALUES["dns"] | {"domain": "cdn.example.com", "zoneAddresses": ["203.0.113.10"]},
        "public": {"zoneUrl": "https://pune.cdn.example.com"},
        "ingress": {"enabled": True, "hosts": [{"host": "cdn.example.com"}, {"host": "*.cdn.example.com"}]},
    }
    assert render(one_zone).config().dns.domain == "cdn.example.com"
    with pytest.raises(Exception, match=reason):
        render(merged(one_zone, {"dns": dns}))
