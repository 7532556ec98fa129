"""A pytest plugin that divides the tests twice.

What a test needs gives its suite: `make test`, `sim`, `integration` or `speed`. The marker `nightly` gives its part:
it runs in `make nightly`, or else in the gate, `.ci/run`. So each test runs in exactly one of the two.
`nightly(but="nginx")` leaves those cases in the gate that have this text, or one from a list, in their id.
"""

from functools import cache
from pathlib import Path

import pytest

TESTS = Path(__file__).parent
# All tests in these folders get the marker. Elsewhere, a test has it itself.
FOLDERS = {
    "integration": ("helm", "live_demo", "manifests", "netns", "players", "processes"),
    "sim": (
        "clusters",
        "encoders",
        "healthy",
        "incidents",
        "leaks",
        "loadtest/report",
        "loadtest/sim",
        "swarm",
    ),
    "speed": ("players",),
    "nightly": ("loadtest/sim",),
}
# These begin first: their tests take long and mostly wait, so they would leave the processor idle at the end.
_SLOW = ("live_demo", "netns", "processes")
# Tests with these fixtures run one after another in their group: they share the fixture, or it takes much of a core.
_GROUPS = {"shared_cluster": "nodes", "shared_demo": "nodes", "today": "releases"}


def pytest_addoption(parser):
    parser.addoption(
        "--suite",
        action="append",
        choices=("test", "sim", "integration", "speed"),
        help="run only the tests of these make targets",
    )
    parser.addoption("--part", choices=("gate", "nightly"), help="run only the tests of this part")


def pytest_ignore_collect(collection_path, config):
    """`make test` and `make sim` need not import browsers and Helm, nor `make test` the simulators."""
    suites = {*(config.option.suite or ())}
    if not suites or not suites <= {"test", "sim"} or _has_paths(config):
        return None
    others = {"sim", "integration"} - suites
    return any(_is_below(collection_path, FOLDERS[one]) for one in others) or None


def pytest_itemcollected(item):
    for marker, folders in FOLDERS.items():
        if _is_below(item.path, folders):
            item.add_marker(marker)
    for fixture in _GROUPS.keys() & item.fixturenames:
        item.add_marker(pytest.mark.xdist_group(_GROUPS[fixture]))


def pytest_collection_modifyitems(config, items):
    """With a path and without a part, all tests there run, whatever their suite."""
    suites, part = config.option.suite, config.option.part
    if not _has_paths(config):
        _check_gate_cases(items)
    if suites and (part or not _has_paths(config)):
        items[:] = [item for item in items if _suite_of(item) in suites]
    if part:
        items[:] = [item for item in items if _part_of(item) == part]
    items.sort(key=lambda item: not _is_below(item.path, _SLOW))


def pytest_sessionfinish(session):
    """`make nightly` gives a path to all suites, and some have no test there."""
    config = session.config
    if config.option.part and _has_paths(config) and session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


@cache
def _is_below(path, folders):
    return any(path.is_relative_to(TESTS / folder) for folder in folders)


def _has_paths(config):
    return config.args_source == config.ArgsSource.ARGS


def _suite_of(item):
    for marker in ("speed", "integration", "sim"):
        if item.get_closest_marker(marker):
            return marker
    return "sim" if _part_of(item) == "nightly" else "test"


def _part_of(item):
    if not item.get_closest_marker("nightly") or any(_is_case(item, one) for one in _gate_cases(item)):
        return "gate"
    return "nightly"


def _gate_cases(item):
    marker = item.get_closest_marker("nightly")
    cases = marker.kwargs.get("but", []) if marker else []
    return [cases] if isinstance(cases, str) else cases


def _is_case(item, text):
    return text in item.name.partition("[")[2]


def _check_gate_cases(items):
    """A case that is renamed must not leave the gate unnoticed."""
    named = [(item, text) for item in items for text in _gate_cases(item)]
    missing = {(item.function, text) for item, text in named}
    missing -= {(item.function, text) for item, text in named if _is_case(item, text)}
    if missing:
        raise pytest.UsageError(
            *(f"{test.__name__} has no case with {text!r} in its id" for test, text in missing)
        )
