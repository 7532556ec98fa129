"""The values for routing by DNS. tests/kube/test_reference.py tries them on a cluster."""

import pytest

from edge.dns.records import static_records
from helm.render import documented_values, merged, render

VALUES = documented_values("production.yaml", "dns.yaml")


def test_pods_answer_behind_an_address_that_stays():
    made = render(VALUES)
    config, service = made.config().dns, made.one("Service", "dns")["spec"]
    assert (config.bind, config.zone_addresses) == (("0.0.0.0:7753",), ("203.0.113.10",))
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
    records = static_records(config, made.one("ConfigMap", "node")["data"]["records.zone"])
    assert b"_acme-challenge" in {name[0] for name in records.by_name}


def test_new_records_restart_no_pod():
    assert render(merged(VALUES, {"dns": {"records": []}})).one("StatefulSet") == render(VALUES).one(
        "StatefulSet"
    )


@pytest.mark.parametrize(
    ("dns", "reason"),
    [
        ({"zoneAddresses": []}, "dns.zoneAddresses"),
        ({"port": 7780}, "no other port"),
        ({"servers": []}, "need dns.servers"),
        ({"domain": "other.example.com"}, r"add other.example.com and \*.other.example.com"),
        ({"loadBalancers": {"ns2": {}}}, "an address that stays"),
    ],
)
def test_values_that_cannot_work_are_refused(dns, reason):
    with pytest.raises(Exception, match=reason):
        render(merged(VALUES, {"dns": dns}))
