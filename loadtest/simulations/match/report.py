"""The report of a simulated match as data: figures with verdicts, series, and all that they depend on."""

import math
from datetime import date
from typing import Any

import msgspec

from loadtest.load.scenario.audience import city_shares
from loadtest.load.scenario.curve import dated, value_of
from loadtest.load.scenario.faults import NodeKill, Partition
from loadtest.load.scenario.figures import FIGURES
from loadtest.simulations.match.capacity import capacity_note, measured_capacity, node_capacity, node_count
from loadtest.simulations.match.methods import methods
from loadtest.simulations.match.periods import Period
from loadtest.simulations.match.recorder import thin
from loadtest.simulations.match.run import Run


def create_report(run: Run, today: date, round_robin: Run | None = None) -> dict[str, Any]:
    """The report, and the same match with `round_robin`; equal settings and dates give equal reports."""
    setting, scenario, recorder = run.setting, run.scenario, run.recorder
    series = dict(recorder.series)
    if round_robin:
        series |= {
            f"round_robin_{name}": round_robin.recorder.series[name] for name in ("load_max", "balance")
        }
    return {
        "kind": "sim",
        "scenario": scenario.name,
        "title": scenario.title,
        "made": today.isoformat(),
        "seed": setting.seed,
        "short": setting.short,
        "nodes": setting.nodes,
        "capacity": int(run.fleet.capacity.sum()),
        "node_capacity": node_capacity(scenario),
        "measured_capacity": measured_capacity(scenario),
        "notes": _notes(run),
        "peak": scenario.audience.peak,
        "audience": _audience(run),
        "known": msgspec.to_builtins(setting.delays),
        "stretches": [_period(run, one) for one in run.periods],
        **_results(run),
        **({"round_robin": _results(round_robin)} if round_robin else {}),
        "series": {name: [round_value(one) for one in each] for name, each in thin(series).items()},
        "per_node": [{name: round_value(value) for name, value in one.items()} for one in recorder.nodes()],
        "events": [{"at_s": at_s, "what": what} for at_s, what in dated(scenario)],
        "faults": msgspec.to_builtins(scenario.fault),
        "modes": msgspec.to_builtins(run.degradation.changes),
        "modes_dropped": run.degradation.changes_dropped,
        "hottest": [{"path": path, "rate": rate, "nodes": nodes} for path, rate, nodes in run.fills.hottest],
        "sources": msgspec.to_builtins(scenario.source),
        "assumptions": msgspec.to_builtins(scenario.assumption),
        "published": [
            msgspec.to_builtins(one) | {"found": round_value(value_of(setting.scenario, one))}
            for one in setting.scenario.published
        ],
    }


def _results(run: Run) -> dict[str, Any]:
    """Figures, each with the way in which it was found, and verdicts."""
    figures, marked = run.recorder.figures(run.heal_s()), methods(run)
    assert figures.keys() <= FIGURES.keys()
    described = {}
    for name, value in figures.items():
        method, how = marked.get(name, ("simulated", ""))
        described[name] = {"value": round_value(value), "means": FIGURES[name], "method": method, "how": how}
    verdicts = [
        msgspec.to_builtins(one)
        | {"found": round_value(figures[one.figure]), "holds": one.holds(figures[one.figure])}
        for one in run.scenario.expect
        if one.figure in figures
    ]
    return {"figures": described, "verdicts": verdicts}


def _notes(run: Run) -> list[str]:
    """What the reader must know about the inputs."""
    scenario, notes = run.setting.scenario, [capacity_note(run.setting.scenario)]
    if not scenario.fleet.nodes and not run.setting.short and run.setting.nodes == node_count(scenario):
        notes.append(f"The scenario gives no number of nodes; {run.setting.nodes} were chosen for its peak.")
    if scenario.points and not scenario.audience.cities:
        notes.append("The viewers are in the eight built-in cities; a scenario file can name others.")
    names = [one.zone for one in scenario.fault if isinstance(one, NodeKill)]
    names += [zone for one in scenario.fault if isinstance(one, Partition) for zone in one.zones]
    notes += [
        f"A fault names {name}, which has none of the {run.fleet.size} nodes."
        for name in dict.fromkeys(names)
        if not len(run.fleet.nodes_in(run.fleet.zones.index(name)))
    ]
    simulated = run.recorder.figures(run.heal_s())
    if others := [one.figure for one in scenario.expect if one.figure not in simulated]:
        notes.append(f"Not checked, because only the load test has these figures: {', '.join(others)}.")
    return [one for one in notes if one]


def _audience(run: Run) -> dict[str, Any]:
    return {
        "zones": city_shares(run.scenario.audience),
        "languages": run.viewers.population.languages_by_zone,
        "isps": run.viewers.population.isp_shares,
        "rungs": msgspec.to_builtins(run.scenario.audience.rung),
    }


def _period(run: Run, one: Period) -> dict[str, Any]:
    report: dict[str, Any] = {"begin_s": one.begin_s, "end_s": one.end_s, "fidelity": one.fidelity}
    if one.window is None:
        return report | {"view_age_s": one.view_age_s}
    figures: dict[str, Any] = msgspec.to_builtins(run.window_figures[one.window])
    return report | {"event": one.window.what, "nodes": one.window.nodes} | figures


def round_value(value: Any) -> Any:
    """A number with six significant digits, or None if it is not finite, because JSON has no such number."""
    if not isinstance(value, float):
        return value
    return float(f"{value:.6g}") if math.isfinite(value) else None
