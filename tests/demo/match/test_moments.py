"""How many viewers want to watch after each button."""

import pytest

from edge.config import MonsoonConfig
from edge.demo.cities import CITIES
from edge.demo.match.moments import MOMENTS, MatchAudience
from edge.model import ConfigError

USUAL = 300


@pytest.fixture
def audience():
    """An audience whose viewers have arrived, at 0 s."""
    audience = MatchAudience(USUAL, arrive_s=15)
    audience.begin(-15)
    return audience


def test_viewers_arrive_one_after_another(audience):
    assert [audience.viewers(at_s) for at_s in (-15, -7.5, 0, 1000)] == [0, USUAL / 2, USUAL, USUAL]


@pytest.mark.parametrize(
    ("moment", "viewers"),
    [
        ("toss", {10: 80, 30: 80, 60: 257}),
        ("star-walks-in", {2: 350, 43: 400}),
        ("wicket", {2: 222}),
        ("last-over", {10: 571, 50: 571}),
        ("rain", {10: 108}),
    ],
)
def test_moment_changes_the_audience_as_published(audience, moment, viewers):
    audience.start_moment(moment, 0)
    assert audience.viewers(0) == USUAL
    assert {at_s: audience.viewers(at_s) for at_s in viewers} == viewers


@pytest.mark.parametrize("moment", MOMENTS, ids=lambda moment: moment.name)
def test_usual_audience_returns_after_each_moment(audience, moment):
    audience.start_moment(moment.name, 0)
    assert audience.viewers(moment.lasts_s) != USUAL
    assert audience.viewers(moment.lasts_s + 10) == audience.viewers(10_000) == USUAL


@pytest.mark.parametrize("viewers", [1, 60, 300, 5000])
def test_last_over_brings_enough_viewers_for_caps(viewers):
    audience = MatchAudience(viewers, arrive_s=0)
    audience.start_moment("last-over", 1)
    capacity = sum(city.capacity(viewers) for city in CITIES)
    assert audience.viewers(30) > MonsoonConfig().load_full * capacity


def test_any_number_of_moments_keeps_the_audience_between_nobody_and_the_peak(audience):
    names = [one.name for one in MOMENTS]
    for second in range(200):
        audience.start_moment(names[second * second % len(names)], second)
        assert 0 < audience.viewers(second + 1) <= audience.peak


def test_unknown_moment_is_refused(audience):
    with pytest.raises(ConfigError, match=r"no boundary; known are toss, star-walks-in"):
        audience.start_moment("boundary", 0)
