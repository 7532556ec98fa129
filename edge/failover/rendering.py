"""Renders the files in `templates`."""

from pathlib import Path

import jinja2


def render_template(name: str, **values: object) -> str:
    """The text of a template. Values are inserted as they are: the caller checks and quotes them."""
    environment = jinja2.Environment(  # noqa: S701  (it is no HTML)
        loader=jinja2.FileSystemLoader(Path(__file__).with_name("templates")),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.get_template(f"{name}.j2").render(values)
