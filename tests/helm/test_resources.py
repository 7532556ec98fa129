"""CPU and memory of the containers follow the capacity, unless the values set them."""

import math

import helm_python
import pytest

from edge.config.sizing import Machine, capacity_warning, size_nginx
from helm.render import render
from loadtest.checks.bench.sizing import scaled_viewers, stored_values

LARGE = "config.node.capacity=100000"
TLS = "public.tls.secretName=web"
OPEN_FILES = 1 << 20


def amounts(values, container="edge"):
    """The CPU request, the memory request and the memory limit."""
    resources = render(values).container(container)["resources"]
    requests, limits = resources.get("requests", {}), resources.get("limits", {})
    return requests.get("cpu"), requests.get("memory"), limits.get("memory")


def mib(amount):
    return int(amount.removesuffix("Mi"))


@pytest.mark.parametrize(
    "values", ["", "config.node.capacity=0", "config.node=null", "config.node.capacity=1000"]
)
def test_up_to_the_default_capacity_the_amounts_are_the_released_ones(values):
    assert amounts(values) == ("250m", "512Mi", "768Mi")
    assert amounts(values, "nginx") == ("100m", "128Mi", "512Mi")
    assert amounts(f"nginx.enabled=false,{values}".rstrip(",")) == ("250m", "512Mi", "768Mi")


@pytest.mark.parametrize(
    "values",
    [
        LARGE,
        *(
            {"config": {"node": {"capacity": text}}}
            for text in ("100000", "100_000", "100,000", "1e5", "100k", "100 K", "0.1m")
        ),
        {
            "config": {"node": {"capacity": 5}},
            "extraEnv": [{"name": "EDGE_NODE_CAPACITY", "value": "100000"}],
        },
    ],
    ids=str,
)
def test_amounts_follow_the_capacity_that_the_program_reads(values):
    assert render(values).config().node.capacity == 100_000
    assert amounts(values) == ("1735m", "1568Mi", "1824Mi")
    assert amounts(values, "nginx") == ("32770m", "6314Mi", "12628Mi")


@pytest.mark.parametrize(("column", "values"), [("plain", ""), ("tls", f",{TLS}")])
def test_a_pod_requests_what_a_full_node_of_the_sizing_table_uses(column, values):
    """The table counts nginx and the node's own processes. Benchmarks differ by half."""
    viewers = scaled_viewers(stored_values(), column, 1000, cores=16)
    requests = [amounts(f"config.node.capacity={viewers}{values}", name)[0] for name in ("edge", "nginx")]
    assert sum(int(cpu.removesuffix("m")) for cpu in requests) == pytest.approx(0.6 * 16_000, rel=0.5)


def test_with_an_autoscaler_by_cpu_nginx_requests_less():
    assert amounts(f"{LARGE},autoscaling.enabled=true", "nginx")[0] == "10000m"


def test_without_nginx_the_amounts_are_those_of_one_process():
    assert amounts("nginx.enabled=false,config.node.capacity=5000") == ("650m", "762Mi", "1018Mi")
    assert amounts(f"nginx.enabled=false,{LARGE}") == ("1000m", "1074Mi", "1330Mi")


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (
            "requests.cpu=250m",
            ("250m", "1568Mi", "1824Mi"),
        ),  # also if it is the amount for the default capacity
        ("requests.memory=600Mi", ("1735m", "600Mi", "1824Mi")),
        ("requests.memory=4Gi", ("1735m", "4Gi", "4Gi")),
        ("limits.memory=768Mi", ("1735m", "768Mi", "768Mi")),
        ("limits.memory=1000000000", ("1735m", 10**9, 10**9)),
        ("limits.memory=8G", ("1735m", "1568Mi", "8G")),
        ("limits.cpu=1", (1, "1568Mi", "1824Mi")),
        ("limits.cpu=1.5", ("1.5", "1568Mi", "1824Mi")),
        ("limits.cpu=2000m", ("1735m", "1568Mi", "1824Mi")),
        ("limits.memory=null", ("1735m", "1568Mi", None)),
        ("limits=null", ("1735m", "1568Mi", None)),
        ("requests=null", (None, None, "1824Mi")),
    ],
)
def test_explicit_amounts_stay_and_bound_the_automatic_ones(values, expected):
    assert amounts(f"{LARGE},resources.{values}") == expected


def test_explicit_amounts_of_nginx_stay_and_bound_the_automatic_ones():
    assert amounts(f"{LARGE},nginx.resources.limits.memory=1Gi", "nginx") == ("32770m", "1Gi", "1Gi")
    assert amounts("nginx.resources.requests.memory=400Mi", "nginx") == ("100m", "400Mi", "512Mi")


def test_all_resources_can_be_removed():
    pod = render("resources=null,nginx.resources=null").pod
    assert [one["resources"] for one in pod["initContainers"] + pod["containers"]] == [{}, {}, {}]


def test_an_amount_that_cannot_be_automatic_is_named():
    with pytest.raises(helm_python.HelmError, match=r"nginx\.resources\.limits\.cpu is auto, but only"):
        render("nginx.resources.limits.cpu=auto")


@pytest.mark.parametrize("values", ["", LARGE, "nginx.resources.limits.cpu=4,resources.limits.memory=3Gi"])
def test_nginx_is_sized_in_a_container_with_its_resources(values):
    made = render(values)
    (writer,) = made.pod["initContainers"]
    assert writer["resources"] == made.container("nginx")["resources"]


@pytest.mark.parametrize("capacity", [1, 1000, 2001, 10_000, 100_000, 1_000_000])
def test_nginx_reaches_the_capacity_with_what_it_requests(capacity):
    values = f"{TLS},config.node.capacity={capacity}"
    cpu, memory, _ = amounts(values, "nginx")
    machine = Machine(int(cpu.removesuffix("m")) / 1000, mib(memory) << 20, OPEN_FILES)
    assert capacity_warning(render(values).config(), machine) == ""


@pytest.mark.parametrize("capacity", [1, 1000, 5000, 10_000])
def test_a_node_without_nginx_reaches_the_capacity_with_what_it_requests(capacity):
    values = f"{TLS},nginx.enabled=false,config.node.capacity={capacity}"
    cpu, memory, _ = amounts(values)
    machine = Machine(int(cpu.removesuffix("m")) / 1000, mib(memory) << 20, OPEN_FILES)
    assert capacity_warning(render(values).config(), machine) == ""


@pytest.mark.parametrize("capacity", [2000, 2001, 9000, 100_000])
@pytest.mark.parametrize(("limit", "cores"), [("null", 256), ("500m", 0.5), ("3100m", 3.1), ("12", 12)])
def test_each_worker_process_gets_memory(capacity, limit, cores):
    values = f"config.node.capacity={capacity},nginx.resources.limits.cpu={limit}"
    workers = size_nginx(render(values).config(), Machine(cores, 1 << 40, OPEN_FILES)).workers
    assert mib(amounts(values)[1]) == 512 + 64 * (workers - 1) + math.floor((capacity - 1000) / 1024)


@pytest.mark.parametrize(
    ("values", "cores", "memory_mib"),
    [
        ("", 256, 512),
        ("nginx.resources.limits.memory=2500Mi", 256, 2500),
        ("nginx.resources.requests.memory=1Gi", 256, 1024),
        ("nginx.resources.limits.memory=4Gi,nginx.resources.limits.cpu=3", 3, 4096),
        ("nginx.resources=null", 256, 1 << 20),
    ],
)
def test_without_a_count_each_worker_process_gets_memory_on_a_large_machine(values, cores, memory_mib):
    workers = size_nginx(render(values).config(), Machine(cores, memory_mib << 20, OPEN_FILES)).workers
    assert mib(amounts(values)[1]) == 512 + 64 * (workers - 1)
