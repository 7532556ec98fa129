"""The panels of Match overview, from the Prometheus of a release."""

import time
from urllib.parse import urlencode

from kube.forwarding import get_json
from monitoring.boards import BOARDS, filled

_QUERIES = {
    panel["title"]: panel["targets"][0]["expr"]
    for board in BOARDS
    if board.title == "Match overview"
    for panel in board.panels()
    if panel.get("targets")
}


class Overview:
    """Asks what Grafana would ask. Results are by zone, or under "" for a panel of the whole cluster."""

    def __init__(self, release, prometheus_url):
        self._variables = {"cluster": f"{release.namespace}/edge", "zone": ".*", "__rate_interval": "20s"}
        self._url = prometheus_url

    def now(self, title):
        return {zone: float(row["value"][1]) for zone, row in self._ask("query", title).items()}

    def since(self, title, start):
        """The values at every tenth second, by their time."""
        rows = self._ask("query_range", title, start=round(start), end=round(time.time()), step=10)
        return {zone: {at: float(value) for at, value in row["values"]} for zone, row in rows.items()}

    def _ask(self, path, title, **times):
        query = urlencode({"query": filled(_QUERIES[title], **self._variables), **times})
        rows = get_json(f"{self._url}/api/v1/{path}?{query}")["data"]["result"]
        return {row["metric"].get("zone", ""): row for row in rows}
