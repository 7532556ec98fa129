"""Servers that the benchmarks start and compare with each other."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from loadtest.load.nodes.program import Program


@contextmanager
def run_server(name: str, *arguments: str) -> Iterator[str]:
    """Run a module of this package as a process that prints its URL first; gives that URL."""
    command = (sys.executable, "-m", f"loadtest.checks.bench.servers.{name}", *arguments)
    with Program(*command, stdout=subprocess.PIPE) as server:
        yield server.read_line()
