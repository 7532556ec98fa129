"""How much memory a node takes for bodies in flight."""

import pytest

from edge.config import CacheConfig
from edge.net.machine import memory_limit_bytes
from edge.node.build import IN_FLIGHT_MIN_BYTES, in_flight_bytes

MIB = 1 << 20
NO_LIMIT_V1 = str((1 << 63) - 4096)


@pytest.mark.parametrize(
    ("groups", "files", "expected"),
    [
        ("0::/\n", {"memory.max": "805306368\n"}, 768),  # a container
        ("0::/kubepods/pod1/c1\n", {"memory.max": "805306368\n"}, 768),  # without a namespace of its own
        ("0::/../../system.slice\n", {"memory.max": "805306368\n"}, 768),
        ("0::/a.slice/b\n", {"a.slice/b/memory.max": "max\n", "a.slice/memory.max": "67108864\n"}, 64),
        (
            "5:cpu,cpuacct:/x\n4:memory:/docker/c1\n0::/\n",
            {
                "memory/memory.limit_in_bytes": NO_LIMIT_V1,
                "memory/docker/c1/memory.limit_in_bytes": "134217728\n",
            },
            128,
        ),
        ("0::/\n", {"memory.max": "max\n"}, None),
        ("0::/\n", {}, None),
        (None, {}, None),
    ],
)
def test_the_lowest_limit_of_the_control_groups_counts(tmp_path, groups, files, expected):
    if groups is not None:
        (tmp_path / "proc/self").mkdir(parents=True)
        (tmp_path / "proc/self/cgroup").write_text(groups)
    for name, text in files.items():
        file = tmp_path / "sys/fs/cgroup" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    machine = memory_limit_bytes(tmp_path / "nothing")
    assert machine > 256 * MIB
    assert memory_limit_bytes(tmp_path) == (expected * MIB if expected else machine)


@pytest.mark.parametrize(
    ("settings", "limit", "expected", "warns"),
    [
        ({}, 768, 256, False),  # the chart's default
        ({}, 512, 128, False),
        ({}, 64_000, 256, False),
        ({"memory_bytes": 8192 * MIB}, 10_240, 1024, False),
        ({"in_flight_bytes": 50 * MIB}, 300, 50, False),
        ({}, 300, IN_FLIGHT_MIN_BYTES // MIB, True),
    ],
)
def test_bodies_in_flight_get_half_of_what_stored_ones_leave(caplog, settings, limit, expected, warns):
    assert in_flight_bytes(CacheConfig(**settings), limit * MIB) == expected * MIB
    assert ("cache.memory_bytes is 256 MiB, but this process may use only 300 MiB" in caplog.text) == warns
