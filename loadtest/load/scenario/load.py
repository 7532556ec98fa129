"""Reads scenario files and curves; an error names the field and what to write there."""

import os.path
import re
from pathlib import Path
from typing import Any, get_args

import msgspec
from msgspec.structs import replace

from edge.config.toml import read_toml
from edge.demo.match.events import DAY_S, Event
from edge.model import ConfigError
from edge.net.text_files import read_text
from loadtest.load.scenario.checks import check, closest
from loadtest.load.scenario.curve_file import read_curve
from loadtest.load.scenario.faults import Fault
from loadtest.load.scenario.schema import ENDLESS_SESSION_S, VIEWERS_MAX, Audience, Points, Scenario

FOLDER = Path(__file__).resolve().parents[2] / "scenarios"
_AT = re.compile(r" - at `\$\.?(.*)`$")
_TABLES = {"event": Event, "fault": Fault}
_NOT_WRITTEN = {
    "name": "the name of the file is that of the scenario",
    "points": 'put them in a CSV file, and write curve = "viewers.csv"',
}


def names() -> list[str]:
    """Names of the scenarios in this package."""
    return sorted(path.stem for path in FOLDER.glob("*.toml"))


def load(name: str) -> Scenario:
    """A scenario of this package by its name, or that of a .toml file, or of a CSV file of viewers over time.

    ``viewers.csv#total`` selects one of several series. Raises ConfigError if the file is missing or wrong.
    """
    path, series = (FOLDER / f"{name}.toml", "") if name in names() else _find_file(name, Path())
    if path is None:
        hint = closest(name, names()) + "; or give the path of a .toml or .csv file"
        raise ConfigError("scenario", f"no {name}", hint)
    if path.suffix.lower() == ".toml":
        return parse(read_text(str(path), "scenario"), path.name, path.parent)
    title = f"Viewers of {path.name}" + (f", {series}" if series else "")
    return _with_points(_without_file(path.stem, title), read_curve(path, series))


def steady(viewers: int, seconds: float, ramp_s: float) -> Scenario:
    """`viewers` arrive within `ramp_s` and stay until the end; `seconds` includes that time.

    Raises ConfigError if a number is out of bounds.
    """
    if not 1 <= viewers <= VIEWERS_MAX:
        raise ConfigError("viewers", f"is {viewers}", f"give 1 to {VIEWERS_MAX:,.0f}")
    if not 0 < seconds <= DAY_S:
        raise ConfigError("duration", f"is {seconds:g} s", "give more than 0 s, and at most a day")
    if not 0 <= ramp_s <= seconds:
        raise ConfigError("ramp", f"is {ramp_s:g} s", f"give at most the duration, {seconds:g} s")
    points = {0.0: 0.0} | {float(ramp_s): float(viewers), float(seconds): float(viewers)}
    return through(tuple(points.items()), "steady", f"{viewers:,} viewers")


def through(points: Points, name: str, title: str) -> Scenario:
    """A scenario whose viewers follow these points."""
    return _with_points(_without_file(name, title), points)


def parse(text: str, where: str, folder: Path = Path()) -> Scenario:
    """A scenario from the text of the file `where` in `folder`; raises ConfigError if it is wrong."""
    raw = read_toml(text, where, "write [section] lines and field = value lines")
    for field, hint in _NOT_WRITTEN.items():
        if field in raw:
            raise ConfigError(f"{where}: {field}", "is not a field", hint)
    try:
        scenario = msgspec.convert(raw, Scenario, strict=False)  # numbers may be text
    except msgspec.ValidationError as error:
        raise _explain(str(error), raw, where) from None
    if scenario.curve:
        scenario = _with_curve(scenario, raw.get("audience", {}), where, folder)
    else:
        for field, value in (("for_s", scenario.for_s), ("audience.peak", scenario.audience.peak)):
            if not value:
                raise ConfigError(f"{where}: {field}", "is missing", 'write it, or curve = "viewers.csv"')
        if not (scenario.event or scenario.audience.start):
            hint = 'add an [[event]], audience.start, or curve = "viewers.csv"'
            raise ConfigError(where, "has no viewers at any time", hint)
    check(scenario, where)
    return replace(scenario, name=Path(where).stem, title=scenario.title or Path(where).stem)


def _find_file(name: str, folder: Path) -> tuple[Path | None, str]:
    """The file, if there is one, and the series that follows a # in its name."""
    for end in (len(name), *(index for index, letter in enumerate(name) if letter == "#")):
        if os.path.isfile(folder / name[:end]):  # noqa: PTH113  (Path raises if the name is too long)
            return folder / name[:end], name[end + 1 :]
    return None, ""


def _without_file(name: str, title: str) -> Scenario:
    return Scenario(name=name, title=title, audience=Audience(session_s=ENDLESS_SESSION_S))


def _with_curve(scenario: Scenario, audience_fields: dict[str, Any], where: str, folder: Path) -> Scenario:
    """The scenario with the points of the file that it names."""
    if scenario.event or "start" in audience_fields:
        field = "[[event]]" if scenario.event else "audience.start"
        raise ConfigError(f"{where}: curve", f"gives the viewers, and so does {field}", "remove one of them")
    path, series = _find_file(scenario.curve, folder)
    if path is None:
        hint = f"give the path of a CSV file, relative to {where}"
        raise ConfigError(f"{where}: curve", f"no file {folder / scenario.curve}", hint)
    try:
        points = read_curve(path, series)
    except ConfigError as error:
        raise ConfigError(f"{where}: curve: {error.field}", error.problem, error.hint) from None
    if "session_s" not in audience_fields:
        scenario = replace(scenario, audience=replace(scenario.audience, session_s=ENDLESS_SESSION_S))
    return _with_points(scenario, points)


def _with_points(scenario: Scenario, points: Points) -> Scenario:
    """The scenario with these numbers of viewers; its own peak scales them, and its own length is kept."""
    peak = max(viewers for _, viewers in points)
    shares = tuple((at_s, viewers / peak) for at_s, viewers in points)
    audience = replace(scenario.audience, peak=scenario.audience.peak or peak, start=shares[0][1])
    return replace(scenario, for_s=scenario.for_s or points[-1][0], audience=audience, points=shares)


def _explain(message: str, raw: dict[str, Any], where: str) -> ConfigError:
    """The error of msgspec with the place in the file and a hint."""
    match = _AT.search(message)
    place = match[1] if match else ""
    problem = (message[: match.start()] if match else message).replace("`", "")
    table = re.match(r"(event|fault)\[(\d+)\]", place)
    known = ""
    if table:
        entry = raw[table[1]][int(table[2])]
        kinds = {str(one.__struct_config__.tag): one for one in get_args(_TABLES[table[1]])}
        kind = str(entry.get("kind", "")) if isinstance(entry, dict) else ""
        known = f"kinds are {', '.join(kinds)}"
        if kind in kinds:
            known = f"{kind} has {', '.join(kinds[kind].__struct_fields__)}"
        if kind and kind not in kinds:
            return ConfigError(f"{where}: {place}", f"no kind {kind!r}", closest(kind, kinds))
    elif not place:
        known = f"a scenario has {', '.join(one for one in Scenario.__struct_fields__ if one not in _NOT_WRITTEN)}"
    hint = known or "docs/simulation.md lists the fields"
    return ConfigError(f"{where}: {place}" if place else where, problem[:1].lower() + problem[1:], hint)
