"""Print the facts of the checkout in the current directory, as JSON.

`cd CHECKOUT && PYTHONPATH=.:TESTS python -m surface.take > released-VERSION.json` records a release; TESTS is this
`tests/`. With such files as arguments, the cluster is watched only until it has shown all that is in them.
"""

import json
import sys
from pathlib import Path

from surface import library, live, static


def main():
    """One fact a line."""
    released = {name for file in sys.argv[1:] for name in json.loads(Path(file).read_text("utf-8"))}
    found = static.facts() | library.facts()
    found |= live.facts(static.command_of("edge"), released - found.keys())
    lines = (f"{json.dumps(name)}: {json.dumps(found[name], sort_keys=True)}" for name in sorted(found))
    sys.stdout.write("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main()
