"""Which tracebacks fail a match."""

import pytest

from loadtest.checks.match.journal import INSTALLED, count_tracebacks
from loadtest.checks.match.wheels import CURRENT, RELEASED

START = "systemd[1]: Starting edge.service - edge, a CDN cache node for live video..."
ROLL_BACK = f"root[7]: {INSTALLED}{RELEASED}"
UPGRADE = f"root[8]: {INSTALLED}{CURRENT}"


@pytest.mark.parametrize(("lines", "count"), [(0, 1), (1, 1), (2, 0), (3, 0), (4, 1)])
def test_only_tracebacks_of_a_running_release_are_ignored(lines, count):
    before = [ROLL_BACK, START, UPGRADE, START][:lines]
    assert count_tracebacks("\n".join([*before, "edge[9]: Traceback (most recent call last):"])) == count
