"""Print the facts of the checkout in the current directory, as JSON.

`cd CHECKOUT && PYTHONPATH=.:TESTS python -m surface.take > last-release.json` records a release; CHECKOUT is from
`git archive`, and TESTS is this `tests/`. It takes two minutes. `store.py` records the files that the release writes.
With such a record as the argument, a cluster is watched only until it has shown all that is in it.
"""

import json
import sys
import time
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from surface import library, live, static
from surface.facts import differences

OBSERVED_S = 55  # some values are seen only for a moment, and rarely on a busy machine
CLUSTERS, WARM_UP_S, ROUNDS = 4, 8, 3  # for a record


def main():
    """One fact a line."""
    record = json.loads(Path(sys.argv[1]).read_text("utf-8")) if sys.argv[1:] else None
    found = static.facts() | library.facts()
    found = _watch(found, record) if record else found | _steady()
    lines = (f"{json.dumps(name)}: {json.dumps(found[name], sort_keys=True)}" for name in sorted(found))
    sys.stdout.write("{\n" + ",\n".join(lines) + "\n}\n")


@contextmanager
def _observers():
    with TemporaryDirectory() as folder, live.cluster(Path(folder)) as nodes:
        yield live.observers(static.command_of("edge"), nodes, Path(folder))


def _steady():
    """The facts that several clusters show in every round, so that no comparison fails by chance."""
    rounds = []
    for _ in range(CLUSTERS):
        with _observers() as observers:
            quick, *slow = observers.values()
            once = {name: fact for observe in slow for name, fact in observe().items()}
            end = time.monotonic() + WARM_UP_S
            while time.monotonic() < end:
                quick()
            rounds += [once | quick() for _ in range(ROUNDS)]
    return {name: fact for name, fact in rounds[0].items() if all(one.get(name) == fact for one in rounds)}


def _watch(known, record):
    """Add the facts of a cluster, until each has been as in the record once; for at most `OBSERVED_S` seconds."""
    seen, unsettled = {}, record.keys() - known.keys()

    def is_as_released(name):
        return name not in record or not differences({name: record[name]}, seen)

    with _observers() as observers:
        end = time.monotonic() + OBSERVED_S
        while unsettled and time.monotonic() < end:
            for prefix, observe in observers.items():
                if any(name.startswith(prefix) for name in unsettled):
                    seen |= {
                        name: fact
                        for name, fact in observe().items()
                        if name in unsettled or name not in seen
                    }
            unsettled = {name for name in unsettled | seen.keys() if not is_as_released(name)}
    return known | seen


if __name__ == "__main__":
    main()
