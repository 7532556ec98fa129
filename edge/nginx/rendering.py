"""Renders the files in `templates`, which are all of nginx's configuration."""

from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

from edge.nginx import modules, protocol

if TYPE_CHECKING:  # a node without nginx renders nothing
    import jinja2


def render_template(name: str, **values: object) -> str:
    """The text of a template, indented by its blocks."""
    lines = list[str]()
    depth = 0
    for line in map(str.strip, _environment().get_template(f"{name}.j2").render(values).splitlines()):
        directive = "" if line.startswith("#") else line.partition(" # ")[0]
        depth -= directive == "}"
        if line or (lines and lines[-1]):
            lines.append(line and "    " * depth + line)
        depth += directive.endswith("{")
    return "\n".join(lines).strip() + "\n"


@cache
def _environment() -> jinja2.Environment:
    import jinja2  # noqa: PLC0415

    environment = jinja2.Environment(  # noqa: S701  (it is no HTML; settings are checked when they are read)
        loader=jinja2.FileSystemLoader(Path(__file__).with_name("templates")),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals["protocol"] = protocol
    environment.filters |= {
        "needs": modules.mark_as_needing,
        "of_request": lambda field: f"$http_{_variable(field)}",
        "of_response": lambda field: f"$upstream_http_{_variable(field)}",
    }
    return environment


def _variable(field: str) -> str:
    return field.lower().replace("-", "_")
