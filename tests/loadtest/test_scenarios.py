"""Scenario files: those of this package match what was published, and errors are explained."""

import itertools

import pytest
from msgspec import structs

from edge.demo.match.events import Crowd, Drinks, Innings, Rain, Wicket
from edge.model import ConfigError
from loadtest.load.scenario.curve import ViewerCurve, value_of
from loadtest.load.scenario.load import load, names, parse

SMALL = """\
title = "small"
for_s = 600
fleet = { nodes = 8, capacity = 1000 }
source = [{ what = "nothing", where = "nowhere" }]
expect = [{ figure = "hit-ratio", op = ">=", value = 0.9 }]

[audience]
peak = 5000
rung = [{ name = "360p", kbps = 400, share = 1.0 }]

[[event]]
kind = "toss"
at_s = 0
"""
INNINGS = Innings(0, share=0.5, over_s=100, body=0.6, body_s=100)


@pytest.mark.parametrize("name", names())
def test_scenario_reaches_its_peak_without_jumps_and_matches_published_figures(name):
    scenario = load(name)
    curve = ViewerCurve(scenario)
    viewers = [curve.viewers(at_s) for at_s in range(int(scenario.for_s))]
    assert 0.9 < max(viewers) / scenario.audience.peak <= 1.000001
    steps = [abs(after - before) for before, after in itertools.pairwise(viewers)]
    assert max(steps) < 0.02 * scenario.audience.peak
    for one in scenario.published:
        assert value_of(scenario, one) == pytest.approx(one.value, rel=0.05), one


@pytest.mark.parametrize(
    ("events", "viewers"),
    [
        ((INNINGS, Rain(150, drop=0.6, over_s=50)), {100: 2500, 150: 2750, 200: 1100, 500: 1100}),
        ((Crowd(0, share=1.0, over_s=10), Drinks(100)), {99: 5000, 130: 4625, 250: 4250, 400: 5000}),
        ((Crowd(0, share=1.0, over_s=10), Wicket(100, ends=True)), {100: 5000, 220: 3700, 1420: 200}),
    ],
)
def test_events_change_the_number_of_viewers(events, viewers):
    curve = ViewerCurve(structs.replace(parse(SMALL, "small.toml"), event=events))
    assert {at_s: curve.viewers(at_s) for at_s in viewers} == pytest.approx(viewers)


FAULT = "[[fault]]\nat_s = 1\nfor_s = 9\n"
PUBLISHED = '[[published]]\nat_s = 1\nfigure = "viewers"\nvalue = 1\nsource = "nowhre"\n'


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("peak = 5000", "peak = -1", r"small\.toml: audience\.peak: expected float > 0"),
        ("peak = 5000", "", r"small\.toml: audience\.peak: is missing; write it, or curve ="),
        ('kind = "toss"', 'kind = "tos"', r"event\[0\]\.kind: no kind 'tos'; did you mean toss\?"),
        ("at_s = 0", "at_s = 0\nx = 1", r"event\[0\]: .*unknown field x; toss has at_s, share, over_s"),
        ("at_s = 0", "at_s = 700", r"event\[0\]\.at_s: 700 is after the end; .* ends at for_s = 600"),
        ("hit-ratio", "hit-rate", r"expect\[0\]\.figure: no 'hit-rate'; did you mean hit-ratio\?"),
        ("share = 1.0", "share = 0.9", r"audience\.rung: the shares add up to 0\.9; make them add up to 1"),
        ("title =", "titel =", r"small\.toml: .*(titel|title).*; a scenario has title, for_s"),
        ("title =", "name = 'x'\ntitle =", r"name: is not a field; the name of the file is"),
        ("[audience]", "[audience", r"small\.toml: is not valid TOML: "),
        ("", f'{FAULT}kind = "cut"\nzones = ["mumbay"]', r"fault\[0\]: zone: no 'mumbay'; .* mumbai"),
        ("", f'{FAULT}kind = "isp-loss"\nlosses = {{ gio = 0.1 }}', r"losses: no provider 'gio'; .* jio\?"),
        ("", f'{FAULT}kind = "flood"', r"fault\[0\]\.kind: no kind 'flood'; known are cut, isp-loss"),
        ("", f'{FAULT}kind = "node-kill"', r"missing required field zone; node-kill has at_s, for_s"),
        ("", PUBLISHED, r"published\[0\]\.source: 'nowhre' is not a source; did you mean nowhere"),
    ],
)
def test_error_names_the_field_and_a_correction(old, new, message):
    text = SMALL.replace(old, new) if old else SMALL + new
    with pytest.raises(ConfigError, match=message):
        parse(text, "small.toml")


def test_scenario_is_found_by_name_or_file(tmp_path):
    path = tmp_path / "mine.TOML"
    path.write_text(SMALL.replace("5000", '"5000"'), "utf-8-sig")
    assert load(str(path)).name == "mine"
    with pytest.raises(ConfigError, match=r"no world-cup-finale; did you mean world-cup-final\?"):
        load("world-cup-finale")
