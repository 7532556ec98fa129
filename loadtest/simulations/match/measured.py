"""The results of benchmarks that a simulated match depends on.

`make bench` copies them from docs/benchmarks.json to measured.json, which is part of the package.
"""

import json
from functools import cache
from pathlib import Path

MEASURED_FILE = Path(__file__).with_name("measured.json")


@cache
def measured() -> dict[str, float]:
    """Values by the id of their benchmark, in its unit."""
    values: dict[str, float] = json.loads(MEASURED_FILE.read_text("utf-8"))
    return values
