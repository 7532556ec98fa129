"""Whether viewers can get in at a zone address.

Each node probes the IP addresses behind its own zone address, as a viewer would. One that fails is not dead yet,
because the fault may be on this node's path. It is dead if all of this holds:

1. It has failed for `DEAD_AFTER_S`, which is longer than keepalived needs to move it.
2. Other nodes have tried it too, and none has reached it.
3. It is known to work from where nodes are: it has been reached before. Many networks let no node reach a public
   address. If HAProxy should ask this node's agent and none does, that is proof enough.
4. It is not the last address of a zone at which viewers still arrive.

One answer brings it back. A node tells the result in its load report. If it has no address left, it gets no viewers
while other nodes can take them (`edge.state.view.mark_shut_out`).
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from edge.decide.routing.zone_address import sharing_address
from edge.model import WayIn
from edge.state.view import ClusterView

DEAD_AFTER_S = 4.0
# Of the former requests. Without viewers, their rate falls to a quarter in `DEAD_AFTER_S`.
_ARRIVING_SHARE = 0.5
_ARRIVING_VIEWERS = 3  # fewer may be programs that ask the nodes directly


@dataclass
class WayInJudge:
    """Judges the IP addresses of one node's zone address."""

    dead: set[str] = field(default_factory=set)
    failing_since: dict[str, float] = field(default_factory=dict)
    _reached: set[str] = field(default_factory=set)  # at any time
    _usual_rps: int = 0  # of the zone, while it was last reached

    def on_round(
        self,
        failed: Mapping[str, bool],
        reached: Collection[str],
        view: ClusterView,
        span: tuple[float, float],
        *,
        lacks_balancers: bool,
    ) -> WayIn | None:
        """Take the results of a round of probes, which began and ended at the times in `span`. Return the report.

        `failed` says for each address that nobody has reached whether that counts: the failure is confirmed.
        """
        began, now = span
        neighbours = [node.load.value for node in sharing_address(view) if node.load]
        loads = [*neighbours, *([view.me.load.value] if view.me and view.me.load else [])]
        rps = sum(load.rps for load in loads)
        self._reached = self._reached.intersection(failed).union(reached)
        self.failing_since = {ip: self.failing_since.get(ip, began) for ip in failed}
        overdue = {
            ip
            for ip, is_confirmed in failed.items()
            if is_confirmed
            and now - self.failing_since[ip] >= DEAD_AFTER_S
            and (ip in self._reached or lacks_balancers)
        }
        has_viewers = sum(load.streams for load in loads) >= _ARRIVING_VIEWERS
        if reached:
            self._usual_rps = rps
        elif overdue - self.dead and has_viewers and rps >= _ARRIVING_SHARE * self._usual_rps:
            self._usual_rps = rps
            self.failing_since = dict.fromkeys(failed, now)
            overdue.clear()
        # A node that has just started does not wait for what its neighbours know already.
        known = {ip for load in neighbours if load.way_in for ip in load.way_in.dead}
        self.dead = (self.dead | known | overdue).intersection(failed)
        self._reached |= self.dead
        addresses = [*reached, *failed]
        # Most viewers have only IPv4, and a balancer with both kinds of address counts once.
        counted = [ip for ip in addresses if ":" not in ip] or addresses
        report = WayIn(len(set(counted) - self.dead), tuple(sorted(self.dead)))
        return report if self.dead or report.addresses > 1 else None


def dead_addresses(view: ClusterView) -> dict[str, tuple[str, WayIn]]:
    """The zone addresses with dead IP addresses, as live nodes report them: by URL, the zone and the worst report."""
    found: dict[str, tuple[str, WayIn]] = {}
    for node in view.alive:
        url = node.member.zone_url
        if url and node.way_in.dead and (url not in found or node.way_in.addresses < found[url][1].addresses):
            found[url] = (node.member.zone, node.way_in)
    return found


def describe_dead(url: str, way_in: WayIn, view: ClusterView) -> str:
    """What is wrong with a zone address, and what the cluster does about it."""
    if way_in.addresses:
        remedy = "its other addresses take the viewers"
    elif any(node.is_shut_out for node in view.alive if node.member.zone_url == url):
        remedy = "viewers go to other zones"
    else:
        remedy = "no other zone can take its viewers"
    return f"{url} is dead at {', '.join(way_in.dead)}; {remedy}"
