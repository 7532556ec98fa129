"""The Grafana dashboards of the chart: valid queries on metrics that exist, and a readable layout."""

import json
import re
import subprocess
from itertools import combinations
from pathlib import Path

import pytest
import yaml

from edge import monitoring
from helm.alerts import alerts
from helm.render import Where, render
from monitoring.boards import (
    BOARDS,
    ONLY_IN_LARGE_ZONES,
    ONLY_WITH_DNS,
    ONLY_WITH_SERVICES,
    PLACE,
    Board,
    filled,
)
from needs import needs
from wait import PATIENCE_S

METRICS = (Path(__file__).resolve().parents[2] / "docs/METRICS.md").read_text("utf-8")
VARIABLES = {"cluster": "x", "zone": "x", "node": "x", "__rate_interval": "1m"}
FIRST_ROW = {
    panel["title"]: panel
    for panel in Board(PLACE / "match-overview.json").json()["panels"]
    if panel["gridPos"]["y"] == 0
}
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


# Two nodes without viewers
IDLE = {
    'edge_node_info{instance="a",name="a",zone="pune",cluster="x"}': 1,
    'edge_node_info{instance="b",name="b",zone="goa",cluster="x"}': 1,
    'edge_streams{instance="a"}': 0,
    'edge_viewers{instance="a",zone="pune"}': 0,
    'edge_viewers_troubled{instance="a",zone="pune",reason="late"}': 0,
    'edge_viewers_refused{instance="a",reason="full"}': 0,
    'edge_live_streams{instance="a",service_name="-",state="advancing"}': 0,
    'edge_live_streams{instance="a",service_name="-",state="stuck"}': 0,
}


@pytest.mark.integration
@needs("promtool")
def test_the_first_row_is_that_of_the_oldest_node_on_the_largest_side(tmp_path):
    views = {"oldest": (2, 44), "restarted": (1, 3), "cut-off": (1, 90)}
    series = {
        'edge_cluster_view_rank{instance="other",cluster="y"}': 9,
        'edge_cluster_viewers{instance="other"}': 7,
    }
    for name, (rank, viewers) in views.items():
        series[f'edge_cluster_view_rank{{instance="{name}",cluster="x"}}'] = rank
        series[f'edge_cluster_viewers{{instance="{name}"}}'] = viewers
    check_with_promtool([case_of(series, FIRST_ROW["Viewers"]["targets"], [44])], tmp_path)


def test_the_queries_of_the_overview_are_short():
    assert max(map(len, Board(PLACE / "match-overview.json").expressions())) <= 300


def test_panels_of_optional_features_are_in_collapsed_rows():
    open_panels = {panel["title"] for board in BOARDS for panel in board.json()["panels"]}
    optional = {title for title, _ in ONLY_IN_LARGE_ZONES | ONLY_WITH_DNS | ONLY_WITH_SERVICES}
    assert not open_panels & {*optional, "Worker processes", "nginx, by what its cache did"}
    rows = [panel for board in BOARDS for panel in board.json()["panels"] if panel["type"] == "row"]
    assert {row["collapsed"] for row in rows} == {True}


def check_with_promtool(tests, folder):
    path = folder / "tests.yaml"
    path.write_text(yaml.safe_dump({"tests": tests}))
    done = subprocess.run(
        ["promtool", "test", "rules", path], capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def case_of(series, targets, values):
    """A test for promtool: with these series, each of the queries has these values."""
    samples = [{"labels": "{}", "value": one} for one in values]
    variables = VARIABLES | {"zone": ".*"}
    return {
        "interval": "1m",
        "input_series": [{"series": key, "values": str(one)} for key, one in series.items()],
        "promql_expr_test": [
            {"expr": filled(one["expr"], **variables), "exp_samples": samples} for one in targets
        ],
    }


@pytest.mark.integration
@needs("promtool")
def test_queries_have_a_value_only_while_a_node_is_scraped(tmp_path):
    targets = [one for board in BOARDS for panel in board.panels() for one in panel["targets"]]
    zeros = [one for one in targets if one["legendFormat"] in ("Nothing is short.", "moved", "caps")]
    nothing_short = [one for one in zeros if "shortage" in one["expr"]]
    assert (len(zeros), len(nothing_short)) == (4, 2)
    other_cluster = {key.replace('cluster="x"', 'cluster="y"'): one for key, one in IDLE.items()}
    tests = [
        case_of({}, targets, []),
        case_of(other_cluster, targets, []),
        case_of(IDLE, zeros, [0]),
        case_of(IDLE | {'edge_monsoon_shortage{instance="b",kind="loss"}': 1}, nothing_short, []),
    ]
    check_with_promtool(tests, tmp_path)


@each_board
def test_panels_without_data_say_so(board):
    """Grafana gives an empty tile the colour of its lowest threshold, and no name."""
    for panel in board.panels():
        defaults = panel["fieldConfig"]["defaults"]
        assert defaults.get("noValue", "No data").startswith("No data"), panel["title"]
        if panel["type"] == "stat":
            options = [one["options"] for one in defaults["mappings"]]
            (empty,) = (one["result"] for one in options if one.get("match") == "null")
            assert empty["text"].startswith(("No data", "No node answers")), panel["title"]
            assert empty["color"] in ("red", "text"), panel["title"]
            assert panel["options"]["textMode"] in ("value", "value_and_name"), panel["title"]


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
    every = [*board.panels(), *(one for one in panels if one["type"] == "row")]
    assert len({one["id"] for one in every}) == len({one["title"] for one in every}) == len(every)
    places = [one["gridPos"] for one in panels]
    assert all(one["x"] + one["w"] <= 24 for one in places)
    for a, b in combinations(places, 2):
        beside = a["x"] + a["w"] <= b["x"] or b["x"] + b["w"] <= a["x"]
        assert beside or a["y"] + a["h"] <= b["y"] or b["y"] + b["h"] <= a["y"]


@each_board
def test_panels_have_a_description_a_unit_and_legends(board):
    names = {one["alert"] for one in alerts()}
    for panel in board.panels():
        assert re.fullmatch(r".{15,}\.", panel["description"]), panel["title"]
        assert set(re.findall(r"\bEdge[A-Z]\w+", panel["description"])) <= names
        assert panel["fieldConfig"]["defaults"]["unit"] in UNITS
        assert panel["datasource"]["uid"] == "${datasource}"
        assert len({one["refId"] for one in panel["targets"]}) == len(panel["targets"]) > 0
        for query in panel["targets"]:
            assert query["legendFormat"]
            assert query["instant"] is (panel["type"] == "stat") is not query["range"]
            for label in re.findall(r"{{(\w+)}}", query["legendFormat"]):
                assert re.search(rf'by \([^)]*\b{label}\b|\("{label}",', query["expr"]), panel["title"]


def test_each_panel_of_the_first_row_links_to_dashboards_that_exist():
    paths = {f"/d/{board.json()['uid']}" for board in BOARDS}
    assert list(FIRST_ROW) == [
        "Viewers",
        "In trouble",
        "Refused",
        "Live streams",
        "Where",
        "Capped",
        "Unknown",
    ]
    for panel in FIRST_ROW.values():
        assert panel["links"] == panel["fieldConfig"]["defaults"]["links"] != []
        assert {link["url"].partition("?")[0] for link in panel["links"]} <= paths


def test_panels_link_to_published_runbooks():
    url = 'https://wiki.example/$1/{alert}?a="b"&c'
    values = {"monitoring": {"dashboards": {"enabled": True}, "prometheusRule": {"runbookUrl": url}}}
    made = render(values).all("ConfigMap", "monitoring")
    shipped = {name: text for one in made for name, text in one["data"].items()}
    link = f"Runbook: [EdgeViewersInTrouble]({url.replace('{alert}', 'EdgeViewersInTrouble')})."
    for texts in (shipped, monitoring.dashboards(url)):
        assert json.loads(texts["match-overview.json"])["panels"][1]["description"].endswith(link)


def test_the_chart_ships_each_dashboard_as_a_config_map():
    assert render().all("ConfigMap", "monitoring") == []
    settings = {"enabled": True, "namespace": "grafana", "labels": {"board": "yes"}, "folder": "Video"}
    made = render({"monitoring": {"dashboards": settings}}, Where(name="e" * 53)).all(
        "ConfigMap", "monitoring"
    )
    assert len({one["metadata"]["name"] for one in made}) == len(BOARDS)
    shipped = {name: json.loads(text) for one in made for name, text in one["data"].items()}
    assert shipped == {board.path.name: board.with_links() for board in BOARDS}
    for one in made:
        assert one["metadata"]["namespace"] == "grafana"
        assert one["metadata"]["labels"]["board"] == "yes"
        assert one["metadata"]["labels"]["grafana_dashboard"] == "1"
        assert one["metadata"]["annotations"]["grafana_folder"] == "Video"
        assert len(json.dumps(one["data"])) < 256 * 1024  # `kubectl apply` stores a copy in an annotation
