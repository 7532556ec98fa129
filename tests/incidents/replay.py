"""Replays recorded scrapes in a real Prometheus, and reads the first row of Match overview and the alerts there."""

import json
import re
from contextlib import asynccontextmanager
from itertools import groupby

import yaml

from edge import monitoring
from edge.demo.reserved_ports import reserve_port
from incidents.match import SCRAPE_S
from monitoring.boards import filled
from monitoring.prometheus import Seen, Settings, started
from programs import output_of

OVERVIEW = json.loads(monitoring.dashboards()["match-overview.json"])
TILES = {panel["title"]: panel for panel in OVERVIEW["panels"] if panel["type"] == "stat"}
FIRST_ROW = {title: panel for title, panel in TILES.items() if panel["gridPos"]["y"] == 0}
(_ALERTS,) = yaml.safe_load(monitoring.alert_rules())["groups"]
PAGING = [rule for rule in _ALERTS["rules"] if rule["labels"]["severity"] == "critical"]
_QUERIES = [one["expr"] for one in (*PAGING, *(one for panel in TILES.values() for one in panel["targets"]))]
_NAMES = set(re.findall(r"edge_\w+", " ".join(_QUERIES)))
_SAMPLE = re.compile(r"^(\w+)(?:\{(.*)\})? (\S+)$", re.MULTILINE)


class Replay:
    """What an operator would have seen at each scrape."""

    def __init__(self, prometheus, scrapes):
        self._prometheus, self._scrapes = prometheus, scrapes

    async def panel(self, title, scrape):
        """The values of a tile, with their labels."""
        queries = [filled(target["expr"], cluster="edge", zone=".*") for target in TILES[title]["targets"]]
        series = [one for query in queries for one in await self._ask(query, scrape)]
        assert series, f"{title} shows no data"
        return [(float(one["value"][1]), one["metric"]) for one in series]

    async def red(self, scrape):
        """The panels that are red by their own thresholds, with the words in the labels of their red values."""
        found = {}
        for title, panel in FIRST_ROW.items():
            for value, labels in await self.panel(title, scrape):
                steps = _thresholds(panel, labels)["steps"]
                if [step for step in steps if value >= (step["value"] or 0)][-1]["color"] == "red":
                    found.setdefault(title, set()).update(labels.values())
        return found

    async def pages(self):
        """The critical alerts whose condition has held for as long as they wait."""
        fired = set()
        for rule in PAGING:
            wait_s = int(rule["for"][:-1]) * {"s": 1, "m": 60}[rule["for"][-1]]
            holds = [bool(await self._ask(rule["expr"], scrape)) for scrape in self._scrapes]
            if any(is_true and len(list(run)) * SCRAPE_S > wait_s for is_true, run in groupby(holds)):
                fired.add(rule["alert"])
        return fired

    async def _ask(self, expression, scrape):
        return await self._prometheus.ask(expression, scrape.at_s + 1)


def _thresholds(panel, labels):
    """Those of a series, which depend on its legend."""
    legend = re.sub(r"{{(\w+)}}", lambda found: labels.get(found[1], ""), panel["targets"][0]["legendFormat"])
    for override in panel["fieldConfig"]["overrides"]:
        if re.fullmatch(override["matcher"]["options"], legend):
            return override["properties"][0]["value"]
    return panel["fieldConfig"]["defaults"]["thresholds"]


@asynccontextmanager
async def replayed(http, scrapes, folder):
    """A `Replay`. Stored samples cannot be marked as stale, so each counts only until the next scrape."""
    lines = []
    for scrape in scrapes:
        for node, text in scrape.metrics.items():
            samples = [one for one in _SAMPLE.findall(text or "") if one[0] in _NAMES]
            for name, labels, value in (*samples, ("up", "", int(text is not None))):
                own = f'job="edge",instance="{node}"' + f",{labels}" * bool(labels)
                lines.append(f"{name}{{{own}}} {value} {scrape.at_s:.3f}\n")
    (file := folder / "scrapes.txt").write_text("".join(lines) + "# EOF\n")
    await output_of("promtool", "tsdb", "create-blocks-from", "openmetrics", file, folder / "data")
    settings = Settings(folder, reserve_port(), flags=(f"--query.lookback-delta={SCRAPE_S}s",))
    async with started(http, Seen("edge", {}), settings) as (prometheus, _):
        yield Replay(prometheus, scrapes)
