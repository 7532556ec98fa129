"""The Grafana dashboards of the chart: valid queries on metrics that exist, and a readable layout."""

import json
import re
import subprocess
from itertools import combinations
from pathlib import Path

import pytest
import yaml

from helm.alerts import alerts
from helm.render import Where, render
from monitoring.boards import BOARDS, filled
from needs import needs
from wait import PATIENCE_S

METRICS = (Path(__file__).resolve().parents[2] / "docs/METRICS.md").read_text("utf-8")
VARIABLES = {"cluster": "x", "zone": "x", "node": "x", "__rate_interval": "1m"}
UNITS = {"bps", "Bps", "bytes", "none", "ops", "percentunit", "pps", "reqps", "s", "short"}  # Grafana's ids

each_board = pytest.mark.parametrize("board", BOARDS, ids=lambda board: board.path.stem)


def test_queries_and_alerts_use_metrics_of_the_product():
    known = set(re.findall(r"^\| `(edge_\w+)`", METRICS, re.MULTILINE))
    for name in re.findall(r"^\| `(edge_\w+)` \| histogram", METRICS, re.MULTILINE):
        known |= {f"{name}_{part}" for part in ("bucket", "count", "sum")}
    expressions = [one for board in BOARDS for one in board.expressions()] + [one["expr"] for one in alerts()]
    used = {name for one in expressions for name in re.findall(r"\bedge_\w+(?![(\w])", one)}
    assert len(used) > 50
    assert used <= known


@pytest.mark.integration
@needs("promtool")
def test_queries_are_valid_promql(tmp_path):
    expressions = [filled(one, **VARIABLES) for board in BOARDS for one in board.expressions()]
    assert not [one for one in expressions if "$" in one]
    rules = [{"record": f"query_{number}", "expr": one} for number, one in enumerate(expressions)]
    path = tmp_path / "rules.yaml"
    path.write_text(yaml.safe_dump({"groups": [{"name": "dashboards", "rules": rules}]}))
    done = subprocess.run(
        ["promtool", "check", "rules", path], capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_uids_and_titles_are_unique():
    boards = [board.json() for board in BOARDS]
    assert [one["uid"] for one in boards] == [f"edge-{board.path.stem}" for board in BOARDS]
    assert len({one["title"] for one in boards}) == len(boards) == 7


@each_board
def test_variables_are_used_and_kept_by_links(board):
    made = board.json()
    assert "id" not in made  # Grafana assigns it; a fixed one would overwrite another dashboard
    names = {one["name"] for one in made["templating"]["list"]} - {"datasource"}
    used = {name for one in board.expressions() for name in re.findall(r"\$(\w+)", one)}
    assert used - {"__rate_interval"} == names
    assert names == {"cluster", "zone"} | ({"node"} if board.path.stem == "node-detail" else set())
    (link,) = made["links"]
    assert (link["tags"], link["includeVars"], link["keepTime"]) == (made["tags"], True, True)


@each_board
def test_panels_have_distinct_ids_and_do_not_overlap(board):
    panels = board.json()["panels"]
    assert len({one["id"] for one in panels}) == len({one["title"] for one in panels}) == len(panels)
    places = [one["gridPos"] for one in panels]
    assert all(one["x"] + one["w"] <= 24 for one in places)
    for a, b in combinations(places, 2):
        beside = a["x"] + a["w"] <= b["x"] or b["x"] + b["w"] <= a["x"]
        assert beside or a["y"] + a["h"] <= b["y"] or b["y"] + b["h"] <= a["y"]


@each_board
def test_panels_have_a_description_a_unit_and_legends(board):
    names = {one["alert"] for one in alerts()}
    for panel in board.json()["panels"]:
        assert re.fullmatch(r".{15,}\.", panel["description"]), panel["title"]
        assert set(re.findall(r"\bEdge[A-Z]\w+", panel["description"])) <= names
        assert panel["fieldConfig"]["defaults"]["unit"] in UNITS
        assert panel["datasource"]["uid"] == "${datasource}"
        assert len({one["refId"] for one in panel["targets"]}) == len(panel["targets"]) > 0
        for query in panel["targets"]:
            assert query["legendFormat"]
            assert query["instant"] is (panel["type"] == "stat") is not query["range"]
            for label in re.findall(r"{{(\w+)}}", query["legendFormat"]):
                assert re.search(rf"by \([^)]*\b{label}\b", query["expr"]), panel["title"]


def test_the_chart_ships_each_dashboard_as_a_config_map():
    assert render().all("ConfigMap", "monitoring") == []
    settings = {"enabled": True, "namespace": "grafana", "labels": {"board": "yes"}, "folder": "Video"}
    made = render({"monitoring": {"dashboards": settings}}, Where(name="e" * 53)).all(
        "ConfigMap", "monitoring"
    )
    assert len({one["metadata"]["name"] for one in made}) == len(BOARDS)
    shipped = {name: json.loads(text) for one in made for name, text in one["data"].items()}
    assert shipped == {board.path.name: board.json() for board in BOARDS}
    for one in made:
        assert one["metadata"]["namespace"] == "grafana"
        assert one["metadata"]["labels"]["board"] == "yes"
        assert one["metadata"]["labels"]["grafana_dashboard"] == "1"
        assert one["metadata"]["annotations"]["grafana_folder"] == "Video"
        assert len(json.dumps(one["data"])) < 256 * 1024  # `kubectl apply` stores a copy in an annotation
