"""Facts that need no running node: commands, settings, scenario files, values of the chart, the page of metrics.

Internal modules are imported only here; update the imports when one moves.
"""

import json
import re
import runpy
from pathlib import Path
from unittest import mock

import click
import msgspec
import yaml

from edge.config import Config
from edge.config.cdns import Cdn
from edge.config.services import Service
from helm.render import render
from loadtest.load.scenario.load import load as read_scenario
from loadtest.load.scenario.schema import Scenario
from surface.facts import of_schema

__all__ = ["command_of", "facts", "read_scenario"]
# Commands in the users' documentation.
LOADTEST = ("bench", "compare", "comparison", "drive", "merge", "report", "sim", "soak")


def facts():
    """All of the checkout in the current directory."""
    found = _commands("edge", command_of("edge")) | _commands("loadtest", command_of("loadtest"), LOADTEST)
    found |= of_schema("setting", msgspec.json.schema(Config))  # `option edge run` has flags and variables
    found |= of_schema("service", msgspec.json.schema(Service)) | of_schema("cdn", msgspec.json.schema(Cdn))
    found |= of_schema("scenario", msgspec.json.schema(Scenario))
    return found | _chart() | _metrics()


def command_of(module):
    """The click command that `python -m MODULE` runs."""
    found = []
    with mock.patch.object(click.Command, "main", lambda self, *_, **__: found.append(self)):
        runpy.run_module(module, run_name="__main__")
    return found[0]


def _commands(name, command, words=()):
    """A command, its options and arguments, and the same of its subcommands."""
    found = {f"command {name}": {}}
    arguments = [one for one in command.params if isinstance(one, click.Argument)]
    for position, one in enumerate(arguments, 1):
        found[f"argument {position} of {name}"] = _parameter(one)
    for one in (one for one in command.params if one not in arguments):
        found |= {f"option {name} {flag}": _parameter(one) for flag in (*one.opts, *one.secondary_opts)}
    if isinstance(command, click.Group):
        context = click.Context(command)
        for word in words or command.list_commands(context):
            found |= _commands(f"{name} {word}", command.get_command(context, word))
    return found


def _parameter(one):
    info = one.to_info_dict()
    variable = re.search(r"\[(EDGE_\w+)\]", info.get("help") or "")
    plain = isinstance(one.default, str | int | float | Path) and one.default is not False
    plain = plain and str(Path.cwd()) not in str(one.default)  # a file of the program may move
    fact = {
        "type": info["type"]["param_type"],
        "choices": info["type"].get("choices"),
        "minimum": info["type"].get("min"),
        "maximum": info["type"].get("max"),
        "required": one.required,
        "multiple": one.multiple,
        "values": None if one.nargs == 1 else one.nargs,
        "flag": info.get("is_flag"),
        "variable": one.envvar or (variable and variable[1]),
        "default": str(one.default) if plain else None,
    }
    return {key: value for key, value in fact.items() if value is not None and value is not False}


def _chart():
    """What the schema of the values allows, and their defaults."""
    chart = Path("helm/edge")
    schema = (chart / "values.schema.json").read_text("utf-8")
    found = of_schema(
        "value", json.loads(schema.replace('"x-pattern"', '"pattern"'))
    )  # templates check these
    for name, default in _leaves("value", yaml.safe_load((chart / "values.yaml").read_text("utf-8"))):
        is_automatic = default == "auto" and ".resources." in name
        found[name] = found.get(name, {}) | {
            "default": json.dumps(_automatic_amount(name) if is_automatic else default)
        }
    return found


def _automatic_amount(name):
    """What a container gets for a resource that is `auto`, with the default values."""
    *_, group, resource = name.split(".")
    container = render().container("nginx" if name.startswith("value.nginx.") else "edge")
    return container["resources"][group][resource]


def _leaves(name, value):
    if not isinstance(value, dict) or not value:
        return [(name, value)]
    return [leaf for key, part in value.items() for leaf in _leaves(f"{name}.{key}", part)]


def _metrics():
    """Those in docs/METRICS.md; tests/monitoring checks that page against nodes with every feature on."""
    found = {}
    page = Path("docs/METRICS.md").read_text("utf-8")
    for name, kind, labels in re.findall(r"^\| `(\w+)` \| (\w+) \| \w* \| (.*?) \|", page, re.MULTILINE):
        found[f"metric {name}"] = {"type": kind, "labels": sorted(re.findall(r"\w+", labels))}
    return found
