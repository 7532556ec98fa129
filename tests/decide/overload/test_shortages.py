"""Each shortage has its own remedies."""

from dataclasses import asdict

import pytest

from edge.config import MonsoonConfig
from edge.decide.origins.outages import Stream
from edge.decide.overload.override import Override
from edge.decide.overload.policy import DegradationPolicy, policy_for, with_remedies
from edge.decide.overload.shortages import ShortageFinder, Side, Signals, ThinLink

REFUSES_SESSIONS = {"session_load_max", "retry_after_s"}
FULL = 1.25  # as a load


def shortages(level, cap_kbps=None, **measured):
    """The level of a node, and what is short after half a minute with these signals."""
    finder, signals = (
        ShortageFinder(MonsoonConfig()),
        Signals(cap_kbps=cap_kbps, bandwidth_load=1.3, **measured),
    )
    return level, [finder.update(signals, now) for now in range(30)][-1]


def remedies(short, **settings):
    """The fields of the policy that differ from normal service."""
    level, found = short
    policy, normal = asdict(policy_for(found, level, MonsoonConfig(**settings))), asdict(DegradationPolicy())
    return {name for name in policy if policy[name] != normal[name]} - {"level"}


def words(short):
    level, found = short
    shown = with_remedies(found, policy_for(found, level, MonsoonConfig()), MonsoonConfig())
    return [(one.service, one.what, one.remedy, one.whom) for one in shown]


@pytest.mark.parametrize(
    ("short", "expected"),
    [
        (shortages(1, zone_load=1), set()),
        (shortages(1, quality=0.5), set()),
        (shortages(2, origin_failures=1), set()),
        (shortages(0, outages=[Stream("tv")]), set()),
        (shortages(2, links=[ThinLink("tv", True, False, [])]), set()),
        (shortages(2, side=Side.MINORITY), {"backup_channel"}),
        (shortages(1, 1200), {"cap_kbps"}),
        (shortages(3, 1200, node_load=FULL), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(4, 1200, node_load=FULL, origin_failures=1), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(3, 400, node_load=FULL), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(3), REFUSES_SESSIONS),  # the level has yet to fall
        (shortages(4, lag_s=1.5), REFUSES_SESSIONS),
    ],
)
def test_remedies_for_the_whole_node(short, expected):
    assert remedies(short) == expected


def test_settings_limit_the_remedies():
    short = shortages(1, 400, side=Side.MINORITY, node_load=FULL)
    assert remedies(short, enabled=False) == remedies(short, level_max=0) == set()
    assert remedies(short, level_max=1) == {"cap_kbps"}


@pytest.mark.parametrize(
    ("outages", "whom"),
    [
        ([Stream("", "/off/")], "viewers of /off/"),
        (
            [Stream("tv", f"/{name}/") for name in "abcde"],
            "viewers of /a/, /b/, /c/ and 2 more in service tv",
        ),
        ([Stream("tv"), Stream("tv", "/a/"), Stream("tv", "/b/")], "viewers of service tv"),
    ],
)
def test_an_outage_names_its_viewers(outages, whom):
    [(_, what, _, named)] = words(shortages(0, outages=outages))
    assert (what, named) == ("the origin fails", whom)


def test_a_thin_link_says_what_is_withdrawn():
    [(service, _, remedy, _)] = words(shortages(0, links=[ThinLink("tv", False, True, ["/tv/hd.m3u8"])]))
    assert service == "tv"
    assert remedy.endswith("wait for the live edge; withdrawn, with all higher renditions: /tv/hd.m3u8")


def test_an_overloaded_node_says_what_it_does():
    capped, refused = words(shortages(3, 400, node_load=FULL))
    assert capped[1:3] == (
        "viewers want 130% of what this node can send",
        "bitrates are capped at 400 kbit/s",
    )
    assert refused[2].startswith("from a load of 90%, new sessions go elsewhere")


def test_an_override_says_what_it_does():
    [level_0], [level_1] = (
        words(shortages(n, override=Override("zone", "a", n, 1), node_load=FULL)) for n in (0, 1)
    )
    assert level_0[2] == "no remedy is applied, whatever is measured"
    assert level_1[1:] == (
        "an operator has set level 1",
        "bitrates are capped at 800 kbit/s",
        "all viewers of zone a",
    )
