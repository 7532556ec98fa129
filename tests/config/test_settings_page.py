"""docs/SETTINGS.md is up to date, and its examples are valid."""

import re
import runpy
from pathlib import Path

import pytest

from edge.config import Config
from edge.config.cdns import cdn_fields
from edge.config.services import service_fields
from edge.config.tables import convert_table
from edge.config.toml import read_toml
from edge.config.values import convert, default_of, fields_of

TOOL = runpy.run_path(str(Path(__file__).resolve().parents[2] / ".ci/settings.py"))
SECTIONS = {name: fields_of(kind, name) for name, kind in Config.__annotations__.items()}


def test_the_page_is_up_to_date():
    assert TOOL["PAGE"].read_text("utf-8") == TOOL["page"](), "run `make settings ARGS=--write`"


@pytest.mark.parametrize(
    "fields", [*SECTIONS.values(), service_fields(), cdn_fields()], ids=lambda one: one[0].section
)
def test_examples_are_valid(fields):
    table = read_toml("\n".join(TOOL["example"](one) for one in fields), "example", "")
    assert convert_table(fields, table, lambda name: name).keys() == {one.name for one in fields}


@pytest.mark.parametrize("fields", SECTIONS.values(), ids=SECTIONS)
def test_defaults_can_be_typed_as_shown(fields):
    for one in fields:
        if one.name != "name":
            assert convert(one, default_of(one), one.path) == one.default


def test_each_setting_stands_once_with_the_common_ones_first_and_the_constants_last():
    paths = re.findall(r"^\| `(\w+\.\w+)` \|", TOOL["PAGE"].read_text("utf-8"), re.MULTILINE)
    assert sorted(paths) == sorted(one.path for fields in SECTIONS.values() for one in fields)
    assert "admission.kbps" in paths[:30]
    assert "gossip.suspicion_mult" in paths[-30:]
