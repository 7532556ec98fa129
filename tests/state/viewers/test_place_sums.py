"""The sums of what players report."""

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.model import PLACES_TOLD, Quality
from edge.state.viewers.place_sums import PlaceSums, PlayerReport, quality_of, sum_places
from edge.state.viewers.session_health import State


def player(br=2400, mtp=5000, *, stalled=False):
    report = PlayerReport()
    report.add(br, mtp, 1.0, has_stalled=stalled)
    return report


def quality(players, sessions_min=1, isp_of=lambda _: "", address_of=str):
    parts = (
        (("mumbai", isp_of(number)), PlaceSums.of_session(State.WELL, one, address_of(number), 1))
        for number, one in enumerate(players)
    )
    return quality_of(sum_places(parts), sessions_min, 1)


def test_players_are_averaged_for_the_zone_and_for_the_provider():
    players = [player(1500 + 100 * (number // 3), stalled=number < 3) for number in range(60)]
    zone, isp = quality(players, isp_of=lambda _: "jio")
    assert (zone.zone, zone.isp, isp.isp) == ("mumbai", "", "jio")
    assert (zone.sessions, zone.kbps, zone.stalls, zone.cap_kbps) == (60, 2400, 50, 0)
    assert 4000 <= zone.reach_kbps <= 5000


@pytest.mark.parametrize(("slow", "lowest", "highest"), [(20, 3300, 4000), (40, 400, 500)])
def test_reported_throughput_is_the_lower_quartile(slow, lowest, highest):
    [place] = quality([player(mtp=mtp) for mtp in [500] * slow + [4000] * 80])
    assert lowest <= place.reach_kbps <= highest


def test_place_with_few_sessions_is_not_reported():
    assert quality([player()] * 4, sessions_min=5) == ()
    places = quality([player()] * 5, sessions_min=5, isp_of=lambda number: "bsnl" if number else "jio")
    assert [(place.isp, place.sessions) for place in places] == [("", 5)]


def test_old_stalls_are_forgotten():
    report = player(stalled=True)
    for second in range(3, 42, 2):
        report.add(None, None, second, has_stalled=False)
    assert report.stalls <= 0.01


def test_a_player_gains_no_weight_by_reporting_often():
    report = player()
    for number in range(1000):
        report.add(None, None, 1 + number / 10_000, has_stalled=True)
    assert report.stalls <= 0.02


def test_missing_values_are_reported_as_0():
    [place] = quality([player(br=None, mtp=None)])
    assert (place.kbps, place.reach_kbps) == (0, 0)


def test_number_of_places_is_limited():
    assert len(quality([player()] * 100, isp_of=str)) == PLACES_TOLD


@given(st.lists(st.tuples(st.integers(0, 10**9 - 1), st.integers(0, 10**9 - 1), st.booleans()), max_size=40))
def test_reported_values_are_within_the_limits_of_the_wire_format(said):
    places = quality([player(br, mtp, stalled=stalled) for br, mtp, stalled in said])
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(places), type=Quality) == places


@pytest.mark.parametrize(("stalled_addresses", "stalls"), [(1, 0), (3, 100)])
def test_stalls_at_few_of_many_addresses_are_not_reported(stalled_addresses, stalls):
    players = [player(stalled=number < 3) for number in range(30)]
    [place] = quality(
        players, address_of=lambda number: str(number % stalled_addresses if number < 3 else number)
    )
    assert place.stalls == stalls
