"""The values: schema, documentation, and messages for values that are wrong or contradict each other."""

import json
import re
import runpy

import helm_python
import pytest
import yaml

from helm.render import CHART, ROOT, Where, example, render

POD_ROUTES = (
    "public.advertise=template,httpRoute.enabled=true,httpRoute.pods=true,httpRoute.parentRefs[0].name=a"
)
SCHEMA = json.loads((CHART / "values.schema.json").read_text("utf-8"))


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ("replcas=3", "at '': additional properties 'replcas' not allowed"),
        ("replicas=many", "at '/replicas': got string, want integer"),
        ("replicas=0", "at '/replicas': minimum: got 0, want 1"),
        ("image.pullPolicy=Sometimes", "value must be one of 'Always', 'IfNotPresent', 'Never'"),
        ("image.digest=abc", 'image.digest is "abc": write sha256: and 64 hexadecimal digits'),
        ("nginx.image.tag=", "at '/nginx/image/tag': minLength: got 0, want 1"),
        ("public.advertise=podip", "value must be one of '', 'podIP', 'template', 'hostPort'"),
        (
            "public.advertise=template,public.template=https://a.example",
            "has {pod} or {ordinal} in its host or port",
        ),
        ("public.tls.certKey=../a", 'public.tls.certKey is "../a": write the name of a key'),
        ("gossip.port=80", "at '/gossip/port': minimum: got 80, want 1,024"),
        ("origin.url=origin:80", 'origin.url is "origin:80": write a URL without a path, such as https://'),
        ("origin.servers[0].url=http://a.example;weight=2", "origin.servers[0].url is "),
        ("config.gossip.fan_out=3", "at '/config/gossip': additional properties 'fan_out' not allowed"),
        ("config.gossip.fanout=99", "at '/config/gossip/fanout': maximum: got 99, want 16"),
        ("config.cache.memory_bytes=much", 'config.cache.memory_bytes is "much": write a number'),
        (
            "config.routing.trusted_proxies={10.0.0/8}",
            'trusted_proxies[0] is "10.0.0/8": write an address',
        ),
        ("config.routing.trusted_proxies={::1,10.0.0.1/8}", "write 10.0.0.0/8, or a longer prefix"),
        (
            "servicesByName.a.allow={India}",
            'servicesByName.a.allow[0] is "India": write a country such as IN',
        ),
        ("config.log.level=loud", "at '/config/log/level': value must be one of"),
        ("config.gossip.seeds={a:1}", "at '/config/gossip': additional properties 'seeds' not allowed"),
        ("services[0].hosts={a.example}", "at '/services/0': missing property 'name'"),
        (
            "services[0].name=a,services[0].hosts={http://a}",
            'services[0].hosts[0] is "http://a": write a host name in lower case, such as *.example.com',
        ),
        (
            "services[0].name=a,services[0].origins={a:80}",
            'services[0].origins[0] is "a:80": write a URL',
        ),
        ("services[0].name=a,services[0].ttl=3", "at '/services/0': additional properties 'ttl' not allowed"),
        ("commonLabels.a=true", "at '/commonLabels/a': got boolean, want string"),
        ("service.type=Cluster", "value must be one of 'ClusterIP', 'NodePort', 'LoadBalancer'"),
        (
            "cache.volume.size=10 GB",
            'cache.volume.size is "10 GB": write a size as in Kubernetes, such as 50Gi',
        ),
        ("podDisruptionBudget.maxUnavailable=0", "maxUnavailable': minimum: got 0, want 1"),
        ("podSecurityContext.runAsUser=edge", "runAsUser': got string, want null or integer"),
        ("podSecurityContext.runAsRoot=false", "additional properties 'runAsRoot' not allowed"),
        ("httpRoute.enabled=true", "at '/httpRoute/parentRefs': minItems: got 0, want 1"),
        ("monitoring.serviceMonitor.interval=15", "interval': got number, want string"),
        ("autoscaling.enabled=true,autoscaling.type=custom", "custom/metrics': minItems: got 0, want 1"),
        ("autoscaling.enabled=true,autoscaling.custom.metrics[0].type=Pods", "maxItems: got 1, want 0"),
        ("autoscaling.enabled=true,autoscaling.keda.triggers[0].type=cpu", "maxItems: got 1, want 0"),
        # The following are checked by templates/values/_checks.tpl.
        ("admin.port=7700", "gossip.port, admin.port and public.port are [7700 7700 7780], but must differ"),
        ("nginx.fillPort=7701", "nginx.fillPort and nginx.statusPort are 7701 and 7782: give each"),
        (
            "public.advertise=template,public.template=https://{pod}.{pood}.a",
            "contains {pood}; supported are {pod}",
        ),
        (
            "public.advertise=template,public.template=http://{pod}.a,public.tls.secretName=web",
            "public.tls.secretName is set, but the template http://{pod}.a starts with http://",
        ),
        ("config.nginx.http3=true", "HTTP/3 needs a certificate: set public.tls.secretName"),
        (
            "ingress.enabled=true,ingress.pods=true",
            "ingress.pods needs a Service for each pod, without a load",
        ),
        (
            f"{POD_ROUTES},public.podService.type=LoadBalancer",
            "httpRoute.pods needs a Service for each pod, without a load balancer: set public.advertise to",
        ),
        (
            f"{POD_ROUTES},public.podService.type=ClusterIP,public.template=https://{{ordinal}}.{{node}}.a",
            "but public.template is https://{ordinal}.{node}.a: use {pod} or {ordinal}",
        ),
        (
            "hostNetwork=true,public.advertise=hostPort,public.hostPort.port=8080",
            "public.hostPort.port is 8080, but with hostNetwork it must equal public.port, 7780",
        ),
        ("gossip.podService.enabled=true", "gossip.advertise is not set: set the address of each pod"),
        (
            "hostNetwork=true,gossip.hostPort=7711",
            "gossip.hostPort is 7711, but with hostNetwork it must equal",
        ),
        ("gossip.backup.port=7700", "gossip.backup.port and gossip.port are both 7700"),
        (f"nodeNamePrefix=the-far-west-,fullnameOverride={'x' * 52}", "more than 63 characters: shorten it"),
        ("autoscaling.enabled=true,autoscaling.type=keda", "set autoscaling.keda.prometheusUrl, or triggers"),
        ("admin.tokensKey=tokens", "admin.tokensKey needs admin.existingSecret"),
        ("origin.url=http://a,origin.servers[0].url=http://b", "origin.url and origin.servers are both set"),
        ("cdns[0].name=a,cdns[0].url=b,cdns[1].name=a,cdns[1].url=c", "cdns has two entries named a"),
        ("public.tls.secretName=web,demo.viewers.count=1", "the demo viewers do not support TLS"),
        ("cache.volume.size=32Mi", "cache.volume.size is 32Mi, but nginx needs at least 64Mi"),
        ("config.node.drain_s=30", "terminationGracePeriodSeconds is 30, but a pod needs 66 s"),
        (
            "config.node.drain_s=20s",
            'config.node.drain_s is "20s", but the chart calculates with it: write a number of seconds without a unit',
        ),
        (
            "config.gossip.suspicion_mult=350%",
            'is "350%", but the chart calculates with it: write a number without',
        ),
        ("terminationGracePeriodSeconds=15", "terminationGracePeriodSeconds is 15, but a pod needs 16 s"),
        ("autoscaling.enabled=true,autoscaling.minReplicas=13", "minReplicas is 13, but must not exceed"),
        ("autoscaling.enabled=true,autoscaling.scaleDownStabilizationSeconds=5", "is 5, but must exceed 11"),
        ("autoscaling.enabled=true,resources.requests.cpu=null", "but resources.requests.cpu is not set"),
        (
            "monitoring.serviceMonitor.enabled=true,monitoring.podMonitor.enabled=true",
            "would be scraped twice: enable only one",
        ),
    ],
)
def test_wrong_values_are_refused(values, message):
    with pytest.raises(helm_python.HelmError) as raised:
        render(values)
    assert message in str(raised.value)


def test_settings_may_have_units():
    config = {"cache": {"memory_bytes": "512Mi", "fill_timeout_s": "1m"}, "monsoon": {"dwell_s": "10s"}}
    made = render({"config": config, "services": [{"name": "live", "ttl_max_s": "1h"}]})
    settings = made.config()
    assert settings.cache.memory_bytes == 512 << 20
    assert settings.cache.fill_timeout_s == 60
    assert settings.monsoon.dwell_s == 10
    assert 'ttl_max_s = "1h"' in made.one("ConfigMap", "node")["data"]["services.toml"]


@pytest.mark.parametrize(
    ("values", "kind"),
    [
        ("monitoring.serviceMonitor.enabled=true", "ServiceMonitor"),
        ("monitoring.podMonitor.enabled=true", "PodMonitor"),
        ("monitoring.prometheusRule.enabled=true", "PrometheusRule"),
        ("domain=a.test,httpRoute.enabled=true,httpRoute.parentRefs[0].name=a", "HTTPRoute"),
        (example("keda"), "ScaledObject"),
    ],
)
def test_a_missing_custom_resource_is_named(values, kind):
    message = rf"needs the kind {kind} .* install .* first, or set .* to false"
    with pytest.raises(helm_python.HelmError, match=message):
        render(values, Where(custom=()))


def test_the_schema_allows_no_unknown_values():
    def open_objects(node, path=""):
        if isinstance(node, dict):
            described = node.get("type") == "object" and "properties" in node
            if described and node.get("additionalProperties") is not False:
                yield path
            for key, value in node.items():
                yield from open_objects(value, f"{path}/{key}")

    assert list(open_objects(SCHEMA)) == ["/properties/global"]
    assert render("global.storageClass=fast")  # a value for other charts


def test_the_schema_has_no_pattern_that_helm_would_show_bare():
    assert '"pattern"' not in json.dumps(SCHEMA)


def test_the_chart_sets_all_settings_that_config_does_not_accept():
    tls = "tls.secretName=a,{0}.tls.caKey=b,{0}.tls.peerName=c"
    values = [
        f"demo.origin.enabled=true,cache.disk=true,public.advertise=template,public.{tls.format('public')}",
        "origin.servers[0].url=http://a,admin.existingSecret=a,admin.tokensKey=b,admin.tls.clientCaKey=d,"
        f"admin.{tls.format('admin')},public.zoneUrl=http://a",
        "public.zoneUrl=http://a,dns.domain=a.test,dns.zoneAddresses={10.0.0.1},dns.servers={10.0.0.2}",
    ]
    env = {name for one in values for name in render(one).env}
    owned = runpy.run_path(str(ROOT / ".ci/chart.py"))["CHART_SETTINGS"]
    expected = {f"EDGE_{section}_{name}".upper() for section, names in owned.items() for name in names}
    assert expected - env == {"EDGE_GOSSIP_ADVERTISE"}  # follows from EDGE_GOSSIP_BIND


def test_every_value_has_a_default_and_documentation():
    """The reference's table is generated from the comments in values.yaml."""
    table = re.findall(r"^\| ([\w.-]+) \|", (CHART / "REFERENCE.md").read_text("utf-8"), re.MULTILINE)
    # The fields of these come from the program or from Kubernetes.
    foreign = ("config", "podSecurityContext", "securityContext", "probes", "updateStrategy")

    def check(node, values, path):
        fields = node.get("properties")
        if not fields or path in foreign:
            assert any(f"{path}.".startswith(f"{row}.") or row.startswith(f"{path}.") for row in table), path
            return 1
        assert fields.keys() == values.keys(), path
        return sum(check(fields[key], values[key], f"{path}.{key}".lstrip(".")) for key in fields)

    assert check(SCHEMA, yaml.safe_load((CHART / "values.yaml").read_text("utf-8")), "") > 150
