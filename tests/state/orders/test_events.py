import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.model import Durable, EventKind
from edge.state.orders.events import AHEAD_MAX_MS, NEVER_EVICTED, EventLog, HybridClock, digest_of

NOW_MS = 1_795_000_000_000
BUCKETS = 8


def new_event(key, at_ms=NOW_MS, kind=EventKind.PURGE, origin="pune", body=""):
    return Durable(kind, key, at_ms << 16, origin, ttl_s=60, body=body)


event_lists = st.lists(
    st.builds(
        new_event,
        st.sampled_from("abc"),
        st.integers(NOW_MS - 5, NOW_MS),
        st.sampled_from(EventKind),
        st.sampled_from(["pune", "delhi"]),
        st.sampled_from(["", "soft"]),
    ),
    max_size=25,
)


def new_log(events=(), events_max=100):
    log = EventLog(events_max, BUCKETS)
    for event in events:
        log.merge(event, NOW_MS)
    return log


@given(event_lists, st.randoms(use_true_random=False))
def test_log_does_not_depend_on_order_or_repetition(events, rng):
    shuffled = events + events
    rng.shuffle(shuffled)
    assert new_log(events).events() == new_log(shuffled).events()
    assert new_log(events).digests == new_log(shuffled).digests


@given(event_lists)
def test_newest_event_of_each_key_is_kept(events):
    log = new_log(events)
    for kept in log.events():
        same_key = [event for event in events if (event.kind, event.key) == (kept.kind, kept.key)]
        assert kept.rank == max(event.rank for event in same_key)
        assert log.find(digest_of(kept)) == log.get(kept.kind, kept.key) == kept
    assert sum(len(log.bucket(index)) for index in range(BUCKETS)) == len(log)
    assert len(log) == len({(event.kind, event.key) for event in events})


@given(event_lists)
def test_expired_events_are_removed_and_not_added_again(events):
    log = new_log(events)
    later_ms = NOW_MS + 61_000
    assert len(log.expire(later_ms)) == len({(event.kind, event.key) for event in events})
    assert not any(log.merge(event, later_ms) for event in events)
    assert (log.events(), log.digests) == ([], [0] * BUCKETS)


def test_event_with_a_date_too_far_in_the_future_is_rejected():
    log = new_log()
    assert log.merge(new_event("a", NOW_MS + AHEAD_MAX_MS), NOW_MS)
    assert not log.merge(new_event("b", NOW_MS + AHEAD_MAX_MS + 1), NOW_MS)


def test_event_that_arrives_expired_still_removes_the_older_one():
    """The clock of this node is ahead, so the newer event seems to have expired."""
    log = new_log([new_event("a")])
    newer = Durable(EventKind.PURGE, "a", (NOW_MS << 16) + 1, "delhi", ttl_s=5, body="")
    assert not log.merge(newer, NOW_MS + 30_000)
    assert (log.events(), log.digests) == ([], [0] * BUCKETS)


def test_full_log_keeps_its_purges():
    purges = [new_event(f"/{number}") for number in range(10)]
    log = new_log([*purges, new_event("late")], events_max=10)
    assert log.full
    assert log.events() == sorted(purges, key=lambda event: event.rank)
    assert log.refused == 1
    assert log.merge(new_event("/3", NOW_MS + 1), NOW_MS)


def test_full_log_evicts_user_events_first_and_older_ones_before_newer():
    users = [new_event(f"u{number}", NOW_MS + number, EventKind.USER) for number in range(5)]
    schedules = [new_event(f"s{number}", NOW_MS, EventKind.SCHEDULE) for number in range(5)]
    log = new_log([*users, *schedules], events_max=10)
    assert log.merge(new_event("/x"), NOW_MS)
    assert log.get(EventKind.USER, "u0") is None
    assert not log.merge(new_event("old", NOW_MS, EventKind.USER), NOW_MS)
    assert log.merge(new_event("new", NOW_MS + 9, EventKind.USER), NOW_MS)
    assert log.get(EventKind.USER, "u1") is None
    for number in range(9):
        assert log.merge(new_event(f"/{number}"), NOW_MS)
    assert all(event.kind is EventKind.PURGE for event in log.events())


@given(event_lists, st.integers(3, 6), st.randoms(use_true_random=False))
def test_full_logs_converge_in_any_order_of_arrival(events, events_max, rng):
    events = [event for event in events if event.kind not in NEVER_EVICTED]
    expected = new_log(events, events_max).events()
    rng.shuffle(events)
    assert new_log(events, events_max).events() == expected


@given(st.lists(st.tuples(st.booleans(), st.integers(0, 10)), max_size=30))
def test_clock_never_goes_back(steps):
    clock, last = HybridClock(), -1
    for received, wall_ms in steps:
        if received:
            clock.observe(wall_ms << 16)
            last = max(last, wall_ms << 16)
        else:
            date = clock.next(wall_ms)
            assert date > last
            assert date >= wall_ms << 16
            last = date


@pytest.mark.parametrize("kind", list(EventKind))
def test_events_of_different_kinds_may_have_the_same_key(kind):
    log = new_log([new_event("a", kind=other) for other in EventKind])
    assert len(log) == len(EventKind)
    assert log.get(kind, "a") == new_event("a", kind=kind)


def test_removed_events_are_returned_once():
    log = new_log([new_event("a"), new_event("b")])
    assert log.take_removed() == []
    log.merge(new_event("a", NOW_MS + 1), NOW_MS)
    assert log.take_removed() == [(new_event("a"), digest_of(new_event("a")))]
    log.expire(NOW_MS + 61_000)
    assert [entry.event for entry in log.take_removed()] == [new_event("b"), new_event("a", NOW_MS + 1)]
    assert log.take_removed() == []
