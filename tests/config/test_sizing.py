import pytest

from edge.config import Source, load
from edge.config.sizing import Machine, NginxSizing, capacity_warning, estimate_viewers, size_nginx
from edge.gossip.trust.load_checks import CAPACITY_OUTLIER

GIB, MANY_FILES = 1 << 30, 1 << 20
NGINX = {"cache.backend": "nginx", "nginx.folder": "/shared"}
TLS = {"public.tls_cert_file": "/cert.pem", "public.tls_key_file": "/key.pem"}


def config(capacity, **settings):
    return load(Source.flags({"node.name": "pune", "node.capacity": str(capacity), **settings}))


@pytest.mark.parametrize(
    ("capacity", "machine", "sizing"),
    [
        (1000, Machine(64, GIB, MANY_FILES), NginxSizing(4, 1, 16_384, 20_480)),
        (1000, Machine(0.5, GIB, 4096), NginxSizing(1, 1, 3276, 4096)),
        (100_000, Machine(16, 8 * GIB, MANY_FILES), NginxSizing(16, 8, 37_500, 46_875)),
        (0, Machine(2, GIB, MANY_FILES), NginxSizing(2, 1, 16_384, 20_480)),
    ],
)
def test_sizes_follow_the_capacity_and_the_machine(capacity, machine, sizing):
    assert size_nginx(config(capacity, **NGINX), machine) == sizing
    assert capacity_warning(config(capacity, **NGINX), machine) == ""


@pytest.mark.parametrize(
    ("settings", "machine", "reason"),
    [
        (NGINX, Machine(16, 8 * GIB, 1024), "6552 viewers are possible: a process may open only 1024 files"),
        (
            NGINX,
            Machine(2, 8 * GIB, MANY_FILES),
            "40000 viewers are possible: nginx may use only 2 cores; raise the",
        ),
        (NGINX | {"nginx.workers": "1"}, Machine(16, 8 * GIB, MANY_FILES), "raise nginx.workers"),
        (NGINX, Machine(16, GIB // 2, MANY_FILES), "65536 viewers are possible: 512 MiB of memory"),
        ({}, Machine(16, 8 * GIB, MANY_FILES), "set cache.backend = nginx"),
    ],
)
def test_a_capacity_that_cannot_be_reached_gets_its_reason(settings, machine, reason):
    assert reason in capacity_warning(config(100_000, **settings), machine)


@pytest.mark.parametrize(
    ("settings", "machine", "sizing", "estimate"),
    [
        (NGINX, Machine(16, 32 * GIB, MANY_FILES), NginxSizing(16, 8, 30_000, 37_500), 20_800),
        (NGINX | TLS, Machine(16, 32 * GIB, MANY_FILES), NginxSizing(16, 8, 30_000, 37_500), 8800),
        (NGINX, Machine(0.5, GIB, 4096), NginxSizing(1, 1, 3276, 4096), 650),
        # A pod without a limit of CPU on a large machine.
        (NGINX, Machine(192, GIB // 2, MANY_FILES), NginxSizing(4, 1, 16_384, 20_480), 2000),
        (NGINX | TLS, Machine(192, GIB // 2, MANY_FILES), NginxSizing(4, 1, 4096, 5120), 2000),
    ],
)
def test_without_a_count_the_sizes_follow_the_machine(settings, machine, sizing, estimate):
    unset = config("", **settings)
    assert unset.node.capacity is None
    assert size_nginx(unset, machine) == sizing
    assert estimate_viewers(unset, machine) == estimate
    assert capacity_warning(unset, machine) == ""


def test_further_cores_do_not_raise_the_estimate_of_a_node_without_nginx():
    assert estimate_viewers(config(""), Machine(16, 32 * GIB, MANY_FILES)) == 1000


def test_the_largest_machine_is_plausible_to_nodes_with_a_capacity_of_1000():
    estimate = estimate_viewers(config("", **NGINX), Machine(512, 4096 * GIB, MANY_FILES))
    assert estimate < CAPACITY_OUTLIER * 1000
