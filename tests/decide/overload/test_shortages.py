"""Each shortage has its own remedies."""

from dataclasses import asdict

import pytest

from edge.config import MonsoonConfig
from edge.decide.origins.outages import Stream
from edge.decide.overload.level import Condition
from edge.decide.overload.policy import DegradationPolicy, policy_for_level
from edge.decide.overload.shortages import Shortages, ThinLink, automatic_policy, describe, describe_override

REFUSES_SESSIONS = {"session_load_max", "retry_after_s"}


def shortages(level, cap_kbps=None, **conditions):
    met = {signal: Condition(one, f"{signal} is high") for signal, one in conditions.items()}
    return Shortages(level=level, conditions=met, cap_kbps=cap_kbps, cap_load=1.3)


def remedies(short, **settings):
    """The fields of the policy that differ from normal service."""
    policy, normal = asdict(automatic_policy(short, MonsoonConfig(**settings))), asdict(DegradationPolicy())
    return {name for name in policy if policy[name] != normal[name]} - {"level"}


def words(short):
    return [one[1:] for one in describe(short, automatic_policy(short, MonsoonConfig()))]


@pytest.mark.parametrize(
    ("short", "expected"),
    [
        (shortages(1, zone_load=1), set()),
        (shortages(1, loss=1), set()),
        (shortages(2, origin=2), set()),
        (Shortages(outages=[Stream("tv")]), set()),
        (shortages(2, thin_link=2), set()),
        (shortages(2, minority=2), {"backup_channel"}),
        (shortages(1, 1200), {"cap_kbps"}),
        (shortages(3, 1200, node_load=3), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(4, 1200, node_load=3, origin=2), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(3, 400, node_load=3), {"cap_kbps", *REFUSES_SESSIONS}),
        (shortages(3), REFUSES_SESSIONS),  # the level has yet to fall
        (shortages(4, lag=4), REFUSES_SESSIONS),
    ],
)
def test_remedies_for_the_whole_node(short, expected):
    assert remedies(short) == expected


def test_settings_limit_the_remedies():
    short = shortages(1, 400, minority=2, node_load=3)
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
    [(_, what, _, named)] = words(Shortages(outages=outages))
    assert (what, named) == ("the origin fails", whom)


def test_a_thin_link_says_what_is_withdrawn():
    [(service, _, remedy, _)] = words(Shortages(links=[ThinLink("tv", False, True, ["/tv/hd.m3u8"])]))
    assert service == "tv"
    assert remedy.endswith("wait for the live edge; withdrawn, with all higher renditions: /tv/hd.m3u8")


def test_an_overloaded_node_says_what_it_does():
    capped, refused = words(shortages(3, 400, node_load=3))
    assert capped[1:3] == (
        "viewers want 130% of what this node can send",
        "bitrates are capped at 400 kbit/s",
    )
    assert refused[2].startswith("from a load of 90%, new sessions go elsewhere")


def test_an_override_says_what_it_does():
    level_0, level_1 = (describe_override(policy_for_level(n, MonsoonConfig()), "zone a") for n in (0, 1))
    assert level_0.remedy == "no remedy is applied, whatever is measured"
    assert level_1[2:] == (
        "an operator has set level 1",
        "bitrates are capped at 800 kbit/s",
        "all viewers of zone a",
    )
