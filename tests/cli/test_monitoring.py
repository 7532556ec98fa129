"""`edge monitoring` writes the alerts and dashboards of the chart. tests/live_demo runs Prometheus with them."""

import asyncio
import json
import subprocess

import pytest
import yaml

from edge.admin.tokens import metrics_token
from edge.cli.monitoring import admin_urls
from edge.demo.reserved_ports import reserve_port
from edge.monitoring import prometheus_config
from helm.alerts import alerts_of_hosts
from manual.pages import blocks
from monitoring.boards import BOARDS
from needs import needs
from programs import run_edge
from wait import PATIENCE_S


def read_yaml(path):
    return yaml.safe_load(path.read_text("utf-8"))


async def test_alerts_are_those_of_the_chart_for_a_job_without_pods(tmp_path):
    await run_edge("monitoring", str(tmp_path), "--job=pod", "--runbook-url=https://docs.example/{alert}")
    (group,) = read_yaml(tmp_path / "edge-alerts.yaml")["groups"]
    expected = json.dumps(alerts_of_hosts()).replace("pod", "instance")
    assert group["rules"] == json.loads(expected.replace(r"namespace=\"video\",job=\"edge\"", r"job=\"pod\""))


async def test_it_replaces_its_own_files_and_keeps_others(tmp_path):
    (tmp_path / "dashboards").mkdir()
    for name in ("prometheus.yml", "dashboards/match-overview.json"):
        (tmp_path / name).write_text("mine")
    assert (await run_edge("monitoring", str(tmp_path))).exit_code == 0
    assert {path.name for path in tmp_path.iterdir()} == {"dashboards", "edge-alerts.yaml", "prometheus.yml"}
    assert (tmp_path / "prometheus.yml").read_text() == "mine"
    written = {path.name: json.loads(path.read_text("utf-8")) for path in tmp_path.glob("dashboards/*")}
    assert {name: one["panels"] for name, one in written.items()} == {
        board.path.name: board.with_links()["panels"] for board in BOARDS
    }


async def test_scrape_lists_the_members(tmp_path, running):
    node = await running.start("pune")
    result = await run_edge("monitoring", str(tmp_path), "--scrape", f"--admin={node.member.admin}")
    assert f"--config.file={tmp_path}/edge-prometheus.yaml" in result.output
    (job,) = read_yaml(tmp_path / "edge-prometheus.yaml")["scrape_configs"]
    target = {"targets": [node.member.admin.removeprefix("http://")], "labels": {"instance": "pune"}}
    assert job == {"job_name": "edge", "static_configs": [target]}


async def test_scrape_has_the_metrics_token_as_the_docs_derive_it(tmp_path, running):
    (file := tmp_path / "token").write_text("token-of-the-operators\n")
    node = await running.start("pune", admin__token_file=str(file))
    await run_edge(
        "monitoring", str(tmp_path), "--scrape", f"--admin={node.member.admin}", f"--token-file={file}"
    )
    (job,) = read_yaml(tmp_path / "edge-prometheus.yaml")["scrape_configs"]
    [command] = [block.text for block in blocks("docs/monitoring.md") if "sha256sum" in block.text]
    documented = await asyncio.to_thread(
        subprocess.check_output, command.replace("admin.token", str(file)), shell=True, text=True
    )
    assert job["authorization"] == {"credentials": documented.split()[0]}
    assert documented.split()[0] == metrics_token("token-of-the-operators")


def test_targets_are_addresses_that_prometheus_can_reach(capsys):
    members = [
        ("open", "alive", "10.0.0.1:7700", "http://0.0.0.0:7701"),
        ("down", "unreachable", "[fd00::2]:7700", "https://[::]:7701"),
        ("closed", "alive", "10.0.0.3:7700", "http://127.0.0.1:7701"),
        ("gone", "left", "10.0.0.4:7700", "http://10.0.0.4:7701"),
    ]
    view = {
        "members": [dict(zip(("name", "status", "gossip", "admin"), one, strict=True)) for one in members]
    }
    assert admin_urls(view) == {"open": "http://10.0.0.1:7701", "down": "https://[fd00::2]:7701"}
    assert capsys.readouterr().err.startswith("warning: closed is left out")


@pytest.mark.integration
@needs("promtool")
async def test_promtool_accepts_the_files(tmp_path):
    await run_edge("monitoring", str(tmp_path), "--job=1", r'--runbook-url=https://a/\1 #"{alert}": b')
    config = tmp_path / "edge-prometheus.yaml"
    config.write_text(prometheus_config({"true": "https://[::1]:7701", "b": "http://b:7701"}, "1", token="t"))
    output = await asyncio.to_thread(
        subprocess.check_output, ["promtool", "check", "config", config], text=True, timeout=PATIENCE_S
    )
    assert f"{len(alerts_of_hosts())} rules found" in output


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["new", '--job=a"}'], "--job: 'a\"}' is not the name of a job"),
        (["file/new"], "cannot be written: Not a directory"),
        (["new", "--scrape", "--admin=127.0.0.1:{port}"], "gave no answer"),
    ],
)
async def test_mistakes_write_no_file(tmp_path, monkeypatch, arguments, message):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").touch()
    result = await run_edge("monitoring", *(one.replace("{port}", str(reserve_port())) for one in arguments))
    assert (result.exit_code, [path.name for path in tmp_path.iterdir()]) == (2, ["file"])
    assert message in result.output


async def test_alertmanager_gets_the_alerts(running, tmp_path):
    node = await running.start("a")
    flags = (str(tmp_path), "--alertmanager=https://alerts.test/main", f"--admin={node.member.admin}")
    assert "--alertmanager: needs --scrape" in (await run_edge("monitoring", *flags)).output
    await run_edge("monitoring", *flags, "--scrape")
    assert read_yaml(tmp_path / "edge-prometheus.yaml")["alerting"]["alertmanagers"] == [
        {"scheme": "https", "path_prefix": "/main", "static_configs": [{"targets": ["alerts.test"]}]}
    ]
