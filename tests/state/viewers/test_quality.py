import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.model import PLACES_TOLD
from edge.state.viewers.quality import (
    INTERVAL_S,
    PLACES_MAX,
    PLAYERS_PER_ADDRESS,
    SESSIONS_MAX,
    QualityMeter,
    ReportLimiter,
    Sample,
)


def sample(session="a", br=2400, mtp=5000, *, stalled=False):
    return Sample(session, br, mtp, stalled)


@pytest.fixture
def meter():
    return QualityMeter(sessions_min=1)


def test_requests_are_averaged_for_the_zone_and_for_the_provider():
    meter = QualityMeter(sessions_min=2)
    for number in range(20):
        meter.add("mumbai", "jio", sample(f"s{number}", 1500 + 100 * number, stalled=number == 0), 1.0)
    zone, isp = meter.summary(1.0)
    assert (zone.zone, zone.isp, isp.isp) == ("mumbai", "", "jio")
    assert (zone.sessions, zone.kbps, zone.stalls, zone.cap_kbps) == (20, 2400, 50, 0)
    assert 4000 <= zone.reach_kbps <= 5000


def test_reported_throughput_is_the_lower_quartile(meter):
    for mtp in [500] * 20 + [4000] * 80:
        meter.add("mumbai", "", sample(mtp=mtp), 1.0)
    assert 3300 <= meter.summary(1.0)[0].reach_kbps <= 4000
    for _ in range(20):
        meter.add("mumbai", "", sample(mtp=500), 1.0)
    assert 400 <= meter.summary(1.0)[0].reach_kbps <= 500


def test_place_with_few_sessions_is_not_reported():
    meter = QualityMeter(sessions_min=5)
    for number in range(400):
        meter.add("mumbai", "bsnl", sample(f"s{number % 4}"), 1.0)
    assert meter.summary(1.0) == ()
    meter.add("mumbai", "jio", sample("s5"), 1.0)
    assert [(place.isp, place.sessions) for place in meter.summary(1.0)] == [("", 5)]


def test_session_ids_are_not_reported(meter):
    meter.add("mumbai", "jio", sample("6e2fb550-c457"), 1.0)
    assert "6e2fb550" not in repr(meter.summary(1.0))


def test_old_requests_and_sessions_are_forgotten(meter):
    for _ in range(100):
        meter.add("mumbai", "", sample(stalled=True), 1.0)
    assert meter.summary(1.0)[0].stalls == 1000
    for second in range(2, 42):
        for number in range(5):
            meter.add("mumbai", "", sample(f"s{number}"), second)
        [place] = meter.summary(second)
    assert 0 <= place.stalls <= 10
    assert place.sessions == 5
    assert meter.summary(80.0) == ()
    assert len(meter) == 0


def test_missing_values_are_reported_as_0(meter):
    meter.add("mumbai", "", sample(br=None, mtp=None), 1.0)
    [place] = meter.summary(1.0)
    assert (place.kbps, place.reach_kbps) == (0, 0)


def test_number_of_places_and_sessions_is_limited(meter):
    for number in range(5000):
        meter.add("mumbai", f"isp-{number}", sample(f"s{number}"), 1.0)
    assert len(meter) == PLACES_MAX
    assert meter.overflowed == 5000 - (PLACES_MAX - 1)
    places = meter.summary(1.0)
    assert len(places) == PLACES_TOLD
    assert max(place.sessions for place in places) <= 2 * SESSIONS_MAX


@given(
    st.lists(
        st.tuples(st.integers(0, 10**9), st.integers(0, 10**9), st.booleans(), st.floats(0, 5)), max_size=40
    )
)
def test_reported_values_are_within_the_limits_of_the_wire_format(requests):
    meter, now = QualityMeter(sessions_min=1), 0.0
    for br, mtp, stalled, later_s in requests:
        now += later_s
        meter.add("mumbai", "jio", sample(br=br, mtp=mtp, stalled=stalled), now)
        for place in meter.summary(now):
            assert 0 <= place.stalls <= 1000
            assert min(place.sessions, place.kbps, place.reach_kbps) >= 0


@pytest.mark.parametrize(("stalled_addresses", "stalls"), [(1, 0), (3, 100)])
def test_stalls_at_few_of_many_addresses_are_not_reported(meter, stalled_addresses, stalls):
    for number in range(30):
        healthy = sample(f"s{number}")._replace(address=f"10.0.0.{number}")
        meter.add("mumbai", "", healthy, 1.0)
        if number < 3:
            stalled = sample(f"x{number}", stalled=True)._replace(
                address=f"10.1.0.{number % stalled_addresses}"
            )
            meter.add("mumbai", "", stalled, 1.0)
    assert meter.summary(1.0)[0].stalls == pytest.approx(stalls, abs=10)


@pytest.mark.parametrize(("others", "session"), [(SESSIONS_MAX, "late"), (10, "")])
def test_stalls_of_one_address_are_not_reported_if_its_session_is_not_counted(meter, others, session):
    for number in range(others):
        meter.add("mumbai", "", sample(f"s{number}")._replace(address=f"10.0.0.{number}"), 1.0)
    for _ in range(16):
        meter.add("mumbai", "", sample(session, stalled=True)._replace(address="10.1.0.1"), 1.0)
    assert meter.summary(1.0)[0].stalls == 0


def test_each_player_counts_once_in_an_interval():
    limiter = ReportLimiter()
    stalls = [limiter.accepts("a", "10.0.0.1", 10 + n / 10, stalled=True) for n in range(20)]
    assert stalls.count(True) == 1
    assert limiter.accepts("a", "10.0.0.1", 10.0, stalled=False)
    assert limiter.accepts("a", "10.0.0.1", 10 + INTERVAL_S, stalled=True)
    assert limiter.ignored == 19


def test_few_players_of_one_address_count_in_an_interval():
    limiter = ReportLimiter()
    accepted = [limiter.accepts(f"{n}", "10.0.0.1", 10.0, stalled=True) for n in range(100)]
    assert accepted.count(True) == PLAYERS_PER_ADDRESS
    assert limiter.accepts("a", "10.0.0.2", 10.0, stalled=True)
