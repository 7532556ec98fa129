"""Fills in the files in `samples`, and quotes values for them."""

import json
import math
import shlex
from collections.abc import Sequence
from pathlib import Path
from string import Template

SETTINGS = "edge.toml"
UNIT = "edge.service"
NGINX_UNIT = "edge-nginx.service"
SYSCTL = "60-edge.conf"
SAMPLES = Path(__file__).with_name("samples")
SERVICE_STATE = Path("/var/lib/edge")  # StateDirectory in the units
_STOP_S = 90  # beside the time to drain


def fill_sample(sample: str, **values: str) -> str:
    """The text of a sample. Values are inserted as they are."""
    return Template((SAMPLES / sample).read_text("utf-8")).substitute(values)


def unit_texts(
    program: str,
    folder: Path,
    state: Path,
    *,
    nginx: bool,
    drain_s: float = 0.0,
    writable: Sequence[Path] = (),
) -> dict[str, str]:
    """The systemd units of a node by their names. They run `program` with the settings in `folder`.

    The node may also write to the folders in `writable`, if they exist.
    """
    values = {
        "edge": program,
        "config": unit_path(folder / SETTINGS),
        "writable": " ".join([unit_path(folder), *(unit_path(f"-{path}") for path in writable)]),
        "state": unit_path(state),
        "stop_s": str(_STOP_S + math.ceil(2 * drain_s)),
        "sandbox": fill_sample("sandbox.conf").rstrip(),
    }
    return {unit: fill_sample(unit, **values) for unit in ((UNIT, NGINX_UNIT) if nginx else (UNIT,))}


def unit_path(path: Path | str) -> str:
    """A path in a systemd unit, where % begins a specifier."""
    return shlex.quote(str(path)).replace("%", "%%")


def toml_value(value: object) -> str:
    """A value in a TOML file."""
    if isinstance(value, dict):
        pairs = (f"{toml_value(key)} = {toml_value(item)}" for key, item in value.items())
        return f"{{ {', '.join(pairs)} }}"
    return json.dumps(value, ensure_ascii=False)  # the same in both formats
