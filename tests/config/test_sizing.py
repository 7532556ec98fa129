import pytest

from edge.config import Source, load
from edge.config.sizing import Machine, NginxSizing, capacity_warning, size_nginx

GIB, MANY_FILES = 1 << 30, 1 << 20
NGINX = {"cache.backend": "nginx", "nginx.folder": "/shared"}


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
