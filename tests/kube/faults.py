"""Faults of machines, the network and the control plane, made by the program that E2E_FAULTS names.

It is called as `PROGRAM stop|start|silence NODE`, `cut ZONE`, `loss ZONE PERCENT`, `heal` (ends the last three) and
`pause|resume COMPONENT`. NODE is the number at the end of the machine's name.
"""

import shlex
from contextlib import contextmanager

from kube.commands import get, kubectl, run, until

COMMAND_S = 120.0
RECOVERY_S = 120.0


class Faults:
    """Runs the program with the given command line."""

    def __init__(self, program):
        self._program = shlex.split(program)

    @contextmanager
    def _fault(self, begin, end):
        run(*self._program, *begin, timeout_s=COMMAND_S)
        try:
            yield
        finally:
            run(*self._program, *end, timeout_s=COMMAND_S)

    @contextmanager
    def stopped(self, node):
        """A machine and all of its pods are dead. Afterwards it is ready again."""
        number = node.rpartition("-")[2]
        try:
            with self._fault(("stop", number), ("start", number)):
                yield
        finally:
            ready = ["wait", "--for=condition=Ready", f"node/{node}", f"--timeout={RECOVERY_S:.0f}s"]
            kubectl(*ready, timeout_s=RECOVERY_S)

    def silent(self, node):
        """A machine and its pods answer no packet, as after a loss of power."""
        return self._fault(("silence", node.rpartition("-")[2]), ("heal",))

    def cut(self, zone):
        """Pods of a zone cannot exchange anything with pods of other zones."""
        return self._fault(("cut", zone), ("heal",))

    def loss(self, zone, percent):
        """Part of the datagrams between the pods of a zone and those of other zones is lost, in each direction."""
        return self._fault(("loss", zone, str(percent)), ("heal",))

    @contextmanager
    def paused(self, component):
        """A component of the control plane does not respond."""
        try:
            with self._fault(("pause", component), ("resume", component)):
                yield
        finally:
            until(lambda: get("nodes"), RECOVERY_S, "the API server answers again")


def expendable(release):
    """A node of the release on a machine that can fail: one without origin, test pods and cluster DNS."""
    needed = get("pods", "-n", release.namespace, "-l", "app.kubernetes.io/component!=node")
    needed += get("pods", "-n", "kube-system", "-l", "k8s-app=kube-dns")
    busy = {one["spec"].get("nodeName") for one in needed}
    pods = [pod for pod in release.pods() if pod.node not in busy]
    assert pods, f"all nodes of {release.name} are on machines that other pods need: {sorted(busy)}"
    return pods[0]
