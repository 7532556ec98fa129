"""A pytest plugin that divides the tests into the suites of `make test`, `integration`, `sim` and `speed`."""

from pathlib import Path

import pytest

from virtual_time import CLOCK

TESTS = Path(__file__).parent
# All tests in these folders get the marker. Elsewhere, a test has it itself.
FOLDERS = {
    "integration": ("helm", "live_demo", "manifests", "netns", "players", "processes"),
    "sim": ("clusters", "encoders", "incidents", "leaks", "loadtest/report", "loadtest/sim", "swarm"),
}
_MARKERS = {TESTS / folder: marker for marker, folders in FOLDERS.items() for folder in folders}
# These begin first: their tests take long and mostly wait, so they would leave the processor idle at the end.
_SLOW = {TESTS / folder for folder in ("live_demo", "players", "processes")}
# Tests with these fixtures run one after another in their group: they share the fixture, or it takes much of a core.
_GROUPS = {"shared_cluster": "nodes", "shared_demo": "nodes", "recorded": "streams", "today": "releases"}


def pytest_addoption(parser):
    parser.addoption(
        "--suite", choices=("test", *FOLDERS, "speed"), help="run only the tests of this make target"
    )


def pytest_ignore_collect(collection_path, config):
    """`make test` and `make sim` need not import browsers and Helm."""
    suite = config.option.suite
    return (suite in ("test", "sim") and _MARKERS.get(collection_path, suite) != suite) or None


def pytest_itemcollected(item):
    for folder in _MARKERS.keys() & item.path.parents:
        item.add_marker(_MARKERS[folder])
    for fixture in _GROUPS.keys() & item.fixturenames:
        item.add_marker(pytest.mark.xdist_group(_GROUPS[fixture]))


def pytest_collection_modifyitems(config, items):
    if config.option.suite == "speed":
        items[:] = [
            item for item in items if "speed_limit" in item.fixturenames or _suite_of(item) == "speed"
        ]
    elif config.option.suite and config.args_source != config.ArgsSource.ARGS:
        items[:] = [item for item in items if _suite_of(item) == config.option.suite]
    items.sort(key=lambda item: _SLOW.isdisjoint(item.path.parents))


def _suite_of(item):
    return next((marker for marker in ("speed", *FOLDERS) if item.get_closest_marker(marker)), "test")


@pytest.fixture
def speed_limit(pytestconfig):
    """Checks an upper limit for a duration: in virtual time, and in `make speed`, which needs an idle machine."""

    def check(measured, limit):
        if CLOCK.is_virtual or pytestconfig.option.suite == "speed":
            assert measured <= limit, f"measured {measured:.3g}; the limit is {limit:.3g}"

    return check
