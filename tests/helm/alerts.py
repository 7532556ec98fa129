"""The alerts of the chart, and the faults with which they are tested."""

import re
from pathlib import Path

import yaml

from edge.chart_files import ALERTS
from helm.render import render

RULES = {"monitoring": {"prometheusRule": {"enabled": True, "runbookUrl": "https://docs.example/{alert}"}}}
CASES = yaml.safe_load(Path(__file__).with_name("alert_cases.yaml").read_text("utf-8"))
_RELEASE = {"namespace": "video", "job": "edge"}
_JOINED = ("edge_node_info", "edge_viewers")  # by `instance`, which no alert has as a label


def alerts(values=RULES):
    (group,) = render(values).one("PrometheusRule")["spec"]["groups"]
    return group["rules"]


def alerts_of_hosts():
    """Those of the chart, and that for the balancers of a cluster file, which tests/hosts lets fire."""
    last = yaml.safe_load(ALERTS.read_text("utf-8"))["groups"][0]["rules"][-1]
    last["annotations"]["runbook_url"] = f"https://docs.example/{last['alert']}"
    return [*alerts(), last]


def checks(case):
    """Name of an alert, minutes at which it is checked, and what fires at the second of them."""
    for key, firing in case.get("alerts", {}).items():
        name, *minutes = key.split()
        yield name, [float(minute) for minute in minutes], firing
    for one in alerts() if "silent" in case else ():
        yield one["alert"], case["silent"], {}


def promtool_test(case):
    """A case in the format of `promtool test rules`."""
    found = []
    for name, minutes, firing in checks(case):
        expected = [_firing(name, labels, summary) for labels, summary in firing.items()]
        for number, minute in enumerate(minutes):
            time = f"{60 * minute:.0f}s"
            found.append(
                {"alertname": name, "eval_time": time, "exp_alerts": expected if number == 1 else []}
            )
    return {
        "name": case["name"],
        "interval": case.get("interval", "15s"),
        "input_series": [one for key, values in case["series"].items() for one in _series(key, values)],
        "alert_rule_test": found,
    }


def _series(key, values):
    labels = _RELEASE | dict(re.findall(r'(\w+)="([^"]*)"', key))
    for pod in [labels["pod"]] if "pod" in labels else ["edge-0", "edge-1"]:
        target = {"pod": pod} | ({"instance": pod} if key.startswith(_JOINED) else {})
        selector = ",".join(f'{name}="{value}"' for name, value in (labels | target).items())
        yield {"series": f"{key.partition('{')[0]}{{{selector}}}", "values": values}


def _firing(name, labels, summary):
    severity, *others = labels.split()
    return {
        "exp_labels": _RELEASE | {"severity": severity} | dict(one.split("=") for one in others),
        "exp_annotations": {"summary": summary, "runbook_url": f"https://docs.example/{name}"},
    }
