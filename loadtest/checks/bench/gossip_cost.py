"""Memory of a node of a large cluster (`gossip.cost`)."""

import subprocess
import sys
from collections.abc import Iterator

import psutil

from loadtest.checks.bench.rows import Row
from loadtest.simulations.gossip.world import World

_NODES = 300


def cost() -> Iterator[Row]:
    """A process that has imported `edge` and done nothing, plus the tables of one node."""
    before = psutil.Process().memory_info().rss
    world = World(1)
    world.add_hosts(_NODES)
    world.start_all()
    tables = (psutil.Process().memory_info().rss - before) / _NODES
    memory_mb = (_idle_process_bytes() + tables) / 1e6
    yield Row("gossip.cost.memory", f"memory of `edge run` with {_NODES} members", memory_mb, "MB", 60)


def _idle_process_bytes() -> float:
    pages = "int(open('/proc/self/statm').read().split()[1])"  # importing psutil there would add to it
    code = f"import edge.app, os; print({pages} * os.sysconf('SC_PAGE_SIZE'))"
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, check=True, timeout=60
    )
    return float(done.stdout)
