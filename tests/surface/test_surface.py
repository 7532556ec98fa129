"""What users of the releases rely on is still there and means the same; released-VERSION.json lists it."""

import json
import os
import subprocess
import sys

import pytest

from surface import two_nodes
from surface.facts import differences
from surface.processes import RELEASES, ROOT


@pytest.fixture(scope="module")
def today():
    paths = {"PYTHONPATH": f"{ROOT}:{ROOT / 'tests'}"}
    command = [sys.executable, "-m", "surface.take", *RELEASES.values()]
    run = subprocess.run(
        command, cwd=ROOT, env=os.environ | paths, capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stderr
    return json.loads(run.stdout)


@pytest.mark.integration
@pytest.mark.parametrize("release", RELEASES)
def test_nothing_released_is_gone_or_differs(today, release):
    found = differences(json.loads(RELEASES[release].read_text("utf-8")), today)
    assert not found, "\n".join([f"differs from release {release}:", *found])


def test_a_program_of_the_release_embeds_two_nodes():
    two_nodes.main()


@pytest.mark.parametrize(
    ("released", "today", "expected"),
    [
        ({"type": "integer"}, None, ["a: is gone; users of the release rely on it, so keep it"]),
        (
            {"type": "integer"},
            {"type": "string"},
            ["a: type is 'string'; make it 'integer' again, as in the release"],
        ),
        ({"default": "3"}, {"default": "4"}, ["a: default is '4'; make it '3' again, as in the release"]),
        ({}, {"maximum": 5}, ["a: maximum is 5; make it None again, as in the release"]),
        (
            {"enum": ["on", "off"]},
            {"enum": ["on"]},
            ["a: enum no longer has ['off']; keep ['on', 'off'], as in the release"],
        ),
        ({"enum": ["on", "off"]}, {"enum": ["auto", "on", "off"]}, []),
        ({"type": "integer"}, {"type": ["integer", "string"], "pattern": "^[0-9]"}, []),
    ],
)
def test_removals_and_changes_are_named_and_additions_are_fine(released, today, expected):
    now = {"b": {"type": "string"}} | ({"a": today} if today is not None else {})
    assert differences({"a": released}, now) == expected
