import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.decide.orders.table import OVERRIDES
from edge.decide.overload.override import LEVEL_MAX, Override, active_override, create_override
from edge.model import ConfigError, Durable, EventKind

NOW = 1_800_000_000_000
LATER = NOW + 60_000


def event(key, body, kind=EventKind.OVERRIDE):
    return Durable(kind, key, NOW << 16, "delhi", 3600, body)


def test_key_and_body():
    override = create_override("zone", "pune", 3, LATER)
    assert OVERRIDES.write(override) == ("monsoon/zone/pune", f'{{"level":3,"until_ms":{LATER}}}')
    assert override.target == "zone pune"
    assert OVERRIDES.key_of(create_override("cluster", "", 2, LATER)) == "monsoon/cluster"


@given(
    st.sampled_from(["node", "zone"]),
    st.text(st.characters(codec="utf-8"), min_size=1, max_size=15),
    st.none() | st.integers(0, LEVEL_MAX),
    st.integers(0, 2**48),
)
def test_round_trip_through_a_durable_event(scope, name, level, until_ms):
    override = create_override(scope, name, level, until_ms)
    parsed = OVERRIDES.read(event(*OVERRIDES.write(override)))
    assert parsed == Override(scope, name, level, until_ms, "delhi")


@pytest.mark.parametrize(
    ("key", "body", "kind"),
    [
        ("monsoon/cluster", "on", EventKind.OVERRIDE),
        ("monsoon/cluster", '{"level": 5, "until_ms": 1}', EventKind.OVERRIDE),
        ("monsoon/cluster", '{"level": 2}', EventKind.OVERRIDE),
        ("monsoon/planet", '{"level": 2, "until_ms": 1}', EventKind.OVERRIDE),
        ("monsoon/node", '{"level": 2, "until_ms": 1}', EventKind.OVERRIDE),
        ("monsoon/cluster/pune", '{"level": 2, "until_ms": 1}', EventKind.OVERRIDE),
        ("route/pune", '{"level": 2, "until_ms": 1}', EventKind.OVERRIDE),
        ("monsoon/cluster", '{"level": 2, "until_ms": 1}', EventKind.USER),
    ],
)
def test_events_that_are_no_valid_override_are_ignored(key, body, kind):
    assert OVERRIDES.read(event(key, body, kind)) is None


@pytest.mark.parametrize(
    ("scope", "name", "level", "message"),
    [
        ("planet", "", 2, "scope: 'planet' is not a scope; use one of node, zone, cluster"),
        ("node", "", 2, "name: '' is not valid; give the name of a node, at most 63 bytes"),
        ("zone", "x" * 64, 2, "name: "),
        ("cluster", "pune", 2, "name: 'pune' is not needed; leave it out"),
        ("cluster", "", 5, "level: 5 is out of range; use 0 to 4"),
    ],
)
def test_invalid_override(scope, name, level, message):
    with pytest.raises(ConfigError) as raised:
        create_override(scope, name, level, LATER)
    assert str(raised.value).startswith(message)


def test_the_most_specific_override_in_effect_wins():
    cluster = create_override("cluster", "", 1, LATER)
    zone = create_override("zone", "west", 2, LATER)
    node = create_override("node", "pune", 0, LATER)
    others = [create_override("zone", "east", 4, LATER), create_override("node", "delhi", 4, LATER)]
    assert active_override([*others, cluster, zone, node], "pune", "west", NOW) == node
    assert active_override([*others, cluster, zone], "pune", "west", NOW) == zone
    assert active_override([*others, cluster], "pune", "west", NOW) == cluster
    assert active_override(others, "pune", "west", NOW) is None
    expired = create_override("node", "pune", 4, NOW)
    withdrawn = create_override("zone", "west", None, LATER)
    assert active_override([expired, withdrawn, cluster], "pune", "west", NOW) == cluster
    assert active_override([expired], "pune", "west", NOW - 1) == expired
