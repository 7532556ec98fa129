"""The dashboards that the chart ships."""

import json
import re
from dataclasses import dataclass
from pathlib import Path

from helm.render import CHART

PLACE = CHART / "dashboards"


def panels_of(board):
    """Those with queries, also in collapsed rows."""
    return [panel for one in board["panels"] for panel in one.get("panels", [one])]


@dataclass(frozen=True)
class Board:
    """One Grafana dashboard."""

    path: Path

    def json(self):
        return json.loads(self.path.read_text("utf-8"))

    @property
    def title(self):
        return self.json()["title"]

    def with_links(self):
        """As it is shipped by default: the names of alerts link to their runbooks."""
        link = r"[\g<0>](http://127.0.0.1:7701/runbooks/\g<0>)"
        return json.loads(re.sub(r"\bEdge[A-Z]\w+", link, self.path.read_text("utf-8")))

    def panels(self):
        return panels_of(self.json())

    def expressions(self):
        """All PromQL expressions."""
        board = self.json()
        queries = [query for panel in self.panels() for query in panel["targets"]]
        return [one["expr"] for one in [*queries, *board["annotations"]["list"]]]


# The dashboard of a single node comes last: it has one variable more.
BOARDS = [
    Board(path) for path in sorted(PLACE.glob("*.json"), key=lambda path: (path.stem == "node-detail", path))
]


def queries_of(*titles):
    """Title and legend of each query in the panels with these titles."""
    panels = {panel["title"]: panel for board in BOARDS for panel in board.panels()}
    return {(title, target["legendFormat"]) for title in titles for target in panels[title]["targets"]}


# Queries that have no data in some clusters, by title and legend.
ONLY_WITH_FAULTS = {("Failures by reason", f"{source}: {{{{reason}}}}") for source in ("fill", "other node")}
ONLY_WITH_FAULTS |= queries_of(
    *("Datagrams dropped", "Faults", "Strange datagrams", "Refused at admin ports"),
    *("Shortages by zone", "Bitrate cap by zone", "What is short, and what is done about it"),
)
ONLY_IN_LARGE_ZONES = queries_of("Fills from other nodes take")  # nodes fill from others in their zone
ONLY_WITH_DNS = queries_of("DNS answers by zone", "DNS responses")
ONLY_WITH_BALANCERS = queries_of("Sent by balancers")  # of a cluster file
ONLY_WITH_TOKENS = {("Refused requests", "token")}
ONLY_WITH_SERVICES = queries_of(*(f"{what} by service" for what in ("Requests", "Hit rate", "Failed fills")))


def filled(expression, **values):
    """An expression with its `$variables` replaced, as Grafana sends it."""
    for name, value in values.items():
        expression = expression.replace(f"${name}", value)
    return expression
