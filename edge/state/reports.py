"""Tables with the newest report of each node: one for load, one for popularity, one for playback quality."""

from collections.abc import Callable
from typing import Protocol

from msgspec import Struct

from edge.model import NO_DEMAND, NO_HEALTH, Demand, ViewerHealth


class Row(Protocol):
    """A row of a gossip message, with a node's name and the version of its report."""

    @property
    def node(self) -> str:
        """The node that created the report."""

    @property
    def version(self) -> int:
        """Higher for newer reports."""


class Report[Value](Struct, frozen=True, gc=False):
    """A report of one node."""

    version: int
    value: Value
    at: float  # arrival time at this node, seconds
    applied: int = 0  # for loads: digest of the durable events that the node has applied
    purges: int = 0  # and of the purges
    health: ViewerHealth = NO_HEALTH  # for playback quality
    demand: Demand = NO_DEMAND  # for popularity


class ReportTable[Value]:
    """The newest report of each node.

    A report may arrive before the member record of its node. The caller removes the reports of former members.

    Args:
        nodes_max: maximum number of nodes; reports of further ones are ignored.
        lowest_version: the lowest version that a node's process can have; lower ones are of an earlier process.
    """

    def __init__(self, nodes_max: int, lowest_version: Callable[[str], int]) -> None:
        self._nodes_max = nodes_max
        self._lowest_version = lowest_version
        self._reports: dict[str, Report[Value]] = {}

    def newer[RowType: Row](self, rows: list[RowType]) -> list[RowType]:
        """Return the rows that are newer than the known reports. Most received rows are not."""
        get = self._reports.get
        lowest_version = self._lowest_version
        return [
            row
            for row in rows
            if (
                row.version > known.version
                if (known := get(row.node))
                else row.version >= lowest_version(row.node)
            )
        ]

    def put(self, node: str, report: Report[Value]) -> bool:
        """Store a report. Return False if it is not newer than the known one, or the table is full."""
        known = self._reports.get(node)
        if known is None:
            if len(self._reports) >= self._nodes_max:
                return False
        elif known.version >= report.version:
            return False
        self._reports[node] = report
        return True

    def get(self, node: str) -> Report[Value] | None:
        """Return the newest report of a node."""
        return self._reports.get(node)

    def forget(self, node: str, before: int | None = None) -> None:
        """Remove the report of a node, if there is one; with `before` only if its version is lower."""
        known = self._reports.get(node)
        if known is not None and (before is None or known.version < before):
            del self._reports[node]

    def nodes(self) -> list[str]:
        """Return the names of all nodes with a report."""
        return list(self._reports)

    def __len__(self) -> int:
        return len(self._reports)


def round_to_two_digits(value: float) -> int:
    """Round to two significant digits; below 100 to a whole number. Then noise causes no new reports."""
    step: int = 10 ** max(0, len(str(int(value))) - 2)
    return step * round(value / step)
