"""Duties of process 1 in a container."""

import os
import signal
from types import FrameType

TERMINATED = 128 + signal.SIGTERM  # exit status, as a shell would report it


def act_as_init() -> None:
    """If this is process 1, exit on SIGTERM from now on and reap orphans; otherwise do nothing.

    The kernel ignores a signal for which process 1 has no handler (pid_namespaces(7)). A SIGTERM during the imports
    would be lost, and the pod would hang until it is killed. Nothing runs yet, so exiting at once is safe.

    Orphans, such as `kubectl exec` may leave, become children of process 1. The kernel reaps them if their parent
    ignores SIGCHLD (sigaction(2)); uvloop would refuse a handler. Waiting for a child of its own ends that, so such a
    command must reap orphans itself, as `edge.node.orders.event_handlers` does.
    """
    if os.getpid() == 1:
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        signal.signal(signal.SIGTERM, _end)


def _end(number: int, frame: FrameType | None) -> None:  # noqa: ARG001  (the signature of a handler)
    os._exit(TERMINATED)
