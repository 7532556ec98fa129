"""The state file of each pod, and the ConfigMap with operators' orders."""

import re

import pytest

from edge.decide.orders.table import ORIGIN_CHANGES
from edge.kubernetes.orders_format import decode_orders, encode_orders
from helm.render import CHART, mounts, render


@pytest.mark.parametrize(
    "values", ["", "cache.disk=true", "nginx.enabled=false", "nginx.enabled=false,cache.disk=true"]
)
def test_the_state_file_is_on_the_cache_volume(values):
    made = render(values)
    config, (path, is_read_only) = made.config(), mounts(made.edge)["cache"]
    of_nginx = config.nginx.folder if config.cache.backend == "nginx" else ""
    assert (config.node.state_path or config.cache.disk_path or of_nginx).startswith(f"{path}/")
    assert not is_read_only


def test_a_full_state_file_gets_no_pod_evicted():
    made = render("nginx.enabled=false,cache.volume.size=1Mi,resources.limits.ephemeral-storage=256Mi")
    assert {"name": "cache", "emptyDir": {"sizeLimit": "129Mi"}} in made.pod["volumes"]
    assert made.edge["resources"]["limits"]["ephemeral-storage"] == "384Mi"


@pytest.mark.parametrize("values", ["", "discovery.kubernetes.orders=null"])  # as with --reuse-values
def test_pods_may_use_one_config_map_whose_data_helm_does_not_own(values):
    made = render(values)
    config_map = made.one("ConfigMap", "orders")
    assert config_map.keys() == {"apiVersion", "kind", "metadata"}
    assert made.config().kubernetes.orders_config_map == config_map["metadata"]["name"] == "edge-orders"
    (rule,) = [one for one in made.one("Role")["rules"] if "configmaps" in one["resources"]]
    assert rule["resourceNames"] == ["edge-orders"]


@pytest.mark.parametrize("value", ["enabled", "orders"])
def test_the_config_map_can_be_turned_off(value):
    made = render(f"discovery.kubernetes.{value}=false")
    assert not made.all("ConfigMap", "orders")
    assert not made.config().kubernetes.orders_config_map


def test_the_reference_shows_the_format():
    (text,) = re.findall(r"```json\n(.*?)```", (CHART / "REFERENCE.md").read_text("utf-8"), re.DOTALL)
    (event,) = decode_orders(text)
    assert ORIGIN_CHANGES.read(event).action == "add"
    assert encode_orders([event]) == text


def test_access_log_in_a_file_keeps_four_older_ones_unless_the_values_say_more():
    assert render("config.log.access_path=/log/a").config().log.access_keep_s == 0
    assert render("config.log.access_path=/log/a,config.log.access_keep_s=9").config().log.access_keep_s == 9
