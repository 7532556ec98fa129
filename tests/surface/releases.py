"""The releases, and the files that each has stored. As a program, it prints version and commit of the last one."""

import json
import sys
from pathlib import Path

COMMITS = {
    "0.1.0": "6f90251",
    "0.2.0": "cbe1657",
    "0.3.0": "957daa3",
    "0.4.0": "62918a10",
    "0.5.0": "8eb62749",
}
LAST = [*COMMITS][-1]
RECORD = Path(__file__).with_name("last-release.json")  # its interfaces, from `take.py`
STORED = (
    Path(__file__).resolve().parent / "stored"
)  # 0.1.0 wrote the files at its top, and 0.2.0 the same ones


def with_stored(name):
    """The releases for which `store.py` has written a file or folder. The last one has all."""
    assert (STORED / LAST / name).exists(), f"{LAST} has no stored {name}"
    return [version for version in COMMITS if (STORED / version / name).exists()]


def read_stored(version, name):
    """A JSON file that `store.py` has written."""
    return json.loads((STORED / version / name).read_text("utf-8"))


if __name__ == "__main__":
    sys.stdout.write(f"{LAST} {COMMITS[LAST]}\n")
