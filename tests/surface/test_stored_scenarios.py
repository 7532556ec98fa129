"""Today's load tests read the scenarios that the releases shipped, and those that users wrote for them."""

import json

import msgspec
import pytest

from surface.releases import STORED, read_stored, with_stored
from surface.static import read_scenario

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(
    "path", sorted(STORED.glob("**/scenarios/*.toml")), ids=lambda path: str(path.relative_to(STORED))
)
def test_released_scenario_is_read_and_still_shipped(path):
    assert read_scenario(str(path)).name == path.stem
    assert read_scenario(path.stem).name == path.stem


@pytest.mark.parametrize("release", with_stored("own-scenarios.json"))
def test_own_scenarios_and_curves_mean_the_same(release):
    for name, then in read_stored(release, "own-scenarios.json").items():
        now = json.loads(msgspec.json.encode(read_scenario(str(STORED / "own-scenarios" / name))))
        assert _without_additions(now, then) == then, name


def _without_additions(now, then):
    if isinstance(now, dict) and isinstance(then, dict):
        return {key: _without_additions(part, then[key]) for key, part in now.items() if key in then}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return list(map(_without_additions, now, then, strict=False))
    return now
