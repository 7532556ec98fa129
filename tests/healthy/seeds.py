"""The seeds of random scenes. `HEALTHY_RUNS` says how many new ones to try, and `TEST_SEED` which."""

import os

_RUNS = int(os.environ.get("HEALTHY_RUNS", "40"))  # `make swarm` makes more
_FIRST = _RUNS * int(os.environ.get("TEST_SEED", "0"))
NEW_SEEDS = range(_FIRST, _FIRST + _RUNS)
