"""What the last release offers is still there and means the same, unless the changelog has a step for it."""

import json
import os
import subprocess
import sys

import pytest

from surface import two_nodes
from surface.changes import CHANGES
from surface.facts import differences
from surface.processes import ROOT
from surface.releases import LAST, RECORD


@pytest.fixture(scope="module")
def today():
    paths = {"PYTHONPATH": f"{ROOT}:{ROOT / 'tests'}"}
    command = [sys.executable, "-m", "surface.take", RECORD]
    run = subprocess.run(
        command, cwd=ROOT, env=os.environ | paths, capture_output=True, text=True, check=False
    )
    assert run.returncode == 0, run.stderr
    return json.loads(run.stdout)


@pytest.mark.integration
def test_the_last_release_differs_only_by_the_listed_changes(today):
    found = differences(json.loads(RECORD.read_text("utf-8")), today)
    unlisted = [line for line in found if not line.startswith(tuple(CHANGES))]
    hint = f"differs from {LAST}. Restore it; or if users gain, list it in changes.py and in the changelog:"
    assert not unlisted, "\n".join([hint, *unlisted])
    assert [name for name in CHANGES if not any(line.startswith(name) for line in found)] == []


def test_each_change_has_a_step_in_the_changelog():
    since_release = (ROOT / "CHANGELOG.md").read_text("utf-8").partition(f"\n## [{LAST}]")[0]
    steps = since_release.partition("\n### Upgrade\n")[2].partition("\n#")[0]
    assert [text for text in CHANGES.values() if text not in steps] == []


def test_a_program_of_the_release_embeds_two_nodes():
    two_nodes.main()


@pytest.mark.parametrize(
    ("released", "today", "expected"),
    [
        ({"type": "integer"}, None, ["a: is gone"]),
        (
            {"type": "integer"},
            {"type": "string"},
            ["a: type is 'string', but was 'integer'"],
        ),
        ({"default": "3"}, {"default": "4"}, ["a: default is '4', but was '3'"]),
        ({}, {"maximum": 5}, ["a: maximum is 5, but was None"]),
        (
            {"enum": ["on", "off"]},
            {"enum": ["on"]},
            ["a: enum no longer has ['off']"],
        ),
        ({"enum": ["on", "off"]}, {"enum": ["auto", "on", "off"]}, []),
        ({"type": "integer"}, {"type": ["integer", "string"], "pattern": "^[0-9]"}, []),
    ],
)
def test_removals_and_changes_are_named_and_additions_are_fine(released, today, expected):
    now = {"b": {"type": "string"}} | ({"a": today} if today is not None else {})
    assert differences({"a": released}, now) == expected
