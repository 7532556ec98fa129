"""Tracebacks in a host's journal. Those of the last release cannot be mended, so they do not count."""

from loadtest.checks.match.wheels import CURRENT

INSTALLED = "match has installed "  # and a version; the match writes this to the journal
_STARTING = "Starting edge.service"


def count_tracebacks(journal: str) -> int:
    """Those of this checkout's code. A node runs the version that was installed when it started."""
    installed = CURRENT
    running = CURRENT
    count = 0
    for line in journal.splitlines():
        if INSTALLED in line:
            installed = line.partition(INSTALLED)[2]
        elif _STARTING in line:
            running = installed
        elif "Traceback" in line and running == CURRENT:
            count += 1
    return count
