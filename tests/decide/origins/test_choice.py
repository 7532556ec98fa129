import random
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import OriginConfig
from edge.config.origins import OriginServer
from edge.decide.origins.choice import OriginPool

PATHS = [f"/live/v240/{number}.m4s" for number in range(2000)]
A, B, C = (OriginServer(f"http://{name}:80") for name in "abc")
BACKUP = OriginServer("http://backup:80", priority=2)


def pool_of(*servers, **settings):
    return OriginPool(servers, OriginConfig(**settings), random.Random(1))


def state_of(pool, server):
    return next(state for state in pool.states if state.server is server)


def fail(pool, server, now, times=3):
    for _ in range(times):
        pool.on_failure(state_of(pool, server), "connect", now)


def servers_in_use(pool, now=0.0):
    return {pool.choose(path, now).server for path in PATHS}


def test_paths_are_divided_by_weight_and_alike_on_all_nodes():
    light, heavy = A, OriginServer("http://b:80", weight=3)
    here, there = pool_of(light, heavy), pool_of(heavy, light)
    chosen = [here.choose(path, 0.0).server for path in PATHS]
    assert chosen == [there.choose(path, 9.0).server for path in PATHS]
    assert Counter(chosen)[heavy] / len(PATHS) == pytest.approx(0.75, abs=0.04)


def test_higher_priority_numbers_are_used_only_if_all_others_fail():
    pool = pool_of(BACKUP, A, B)
    assert servers_in_use(pool) == {A, B}
    fail(pool, A, 0.0)
    assert servers_in_use(pool) == {B}
    fail(pool, B, 0.0)
    assert servers_in_use(pool) == {BACKUP}


def test_only_the_paths_of_a_failed_origin_move():
    pool = pool_of(A, B, C)
    before = {path: pool.choose(path, 0.0).server for path in PATHS}
    fail(pool, B, 0.0)
    assert all((pool.choose(path, 0.0).server != server) == (server == B) for path, server in before.items())


def test_only_failures_in_a_row_count():
    pool = pool_of(A, B)
    for _ in range(5):
        fail(pool, A, 0.0, times=2)
        pool.on_success(state_of(pool, A), 0.0)
    assert pool.is_up(state_of(pool, A))
    fail(pool, A, 0.0)
    assert not pool.is_up(state_of(pool, A))


def test_after_a_pause_one_request_tries_the_origin():
    pool = pool_of(A, BACKUP, pause_min_s=1)
    fail(pool, A, 10.0)
    failed = state_of(pool, A)
    assert pool.choose("/1", 10.7).server == BACKUP
    assert pool.choose("/1", 11.0) is failed
    pool.on_request(failed, 11.0)
    assert pool.choose("/2", 11.1).server == BACKUP
    pool.on_success(failed, 0.0)
    assert pool.choose("/2", 11.2) is failed
    assert pool.is_up(failed)


def test_another_request_may_try_if_the_first_has_no_result():
    pool = pool_of(A, BACKUP)
    fail(pool, A, 0.0)
    pool.on_request(state_of(pool, A), 5.0)
    assert pool.choose("/1", 14.0).server == BACKUP
    assert pool.choose("/1", 15.0).server == A
    pool.on_request(state_of(pool, A), 15.0)
    state_of(pool, A).on_abort()
    assert pool.choose("/1", 15.1).server == A


def test_pauses_double_up_to_the_maximum():
    pool = pool_of(A, B, pause_min_s=1, pause_max_s=8)
    failed, now = state_of(pool, A), 0.0
    fail(pool, A, now)
    for longest_s in (1, 2, 4, 8, 8, 8):
        assert 0.8 * longest_s <= failed.paused_until - now <= longest_s
        fail(pool, A, failed.paused_until - 0.01, times=50)  # requests that began before the pause
        now = failed.paused_until
        fail(pool, A, now, times=1)


def test_if_all_origins_are_down_they_take_turns():
    pool = pool_of(A, BACKUP)
    for server in (A, BACKUP):
        fail(pool, server, 0.0)
    chosen = []
    for now in (0.01, 0.02, 0.03, 0.04):
        state = pool.choose("/1", now)
        chosen.append(state.server)
        pool.on_failure(state, "connect", now)
    assert chosen == [A, BACKUP, A, BACKUP]
    pool.on_success(state_of(pool, BACKUP), 0.0)
    assert pool.choose("/1", 0.05).server == BACKUP


def test_a_retry_prefers_another_origin_then_the_same_one():
    pool = pool_of(A, B)
    first = pool.choose("/1", 0.0)
    second = pool.choose("/1", 0.0, [first])
    assert {first.server, second.server} == {A, B}
    fail(pool, second.server, 0.0)
    assert pool.choose("/1", 0.0, [first]) is first
    fail(pool, first.server, 1.0)
    assert pool.choose("/1", 0.1, [first]) is second


def test_a_single_origin_is_always_used():
    pool = pool_of(A)
    fail(pool, A, 0.0, times=99)
    assert pool.choose("/1", 0.0, pool.states).server == A


def test_failed_checks_remove_an_origin_until_it_passes_one():
    pool = pool_of(A, B, check_path="/healthz")
    checked = state_of(pool, A)
    for passed, up in ((False, True), (False, True), (False, False), (False, False), (True, True)):
        pool.on_check(checked, passed, 0.0)
        # A successful fill does not bring it back, so a health page can take it out of service.
        pool.on_success(checked, 0.0)
        assert pool.is_up(checked) is up
        assert servers_in_use(pool) == ({A, B} if up else {B})
    assert (checked.checks, checked.checks_failed) == (5, 4)


def test_with_checks_no_viewers_request_tries_a_paused_origin():
    pool = pool_of(A, B, check_path="/healthz", pause_min_s=1)
    failed = state_of(pool, A)
    fail(pool, A, 0.0)
    pool.on_check(failed, True, 0.5)  # does not end the pause
    assert servers_in_use(pool, 0.5) == servers_in_use(pool, 99.0) == {B}
    pool.on_check(failed, True, 99.0)
    assert servers_in_use(pool, 99.0) == {A, B}
    fail(pool, A, 100.0)
    assert 101.6 <= failed.paused_until <= 102  # no fill succeeded, so the next pause is longer


FILLS = ["success", "failure", "request", "abort"]


def events(results):
    return st.lists(st.tuples(st.integers(0, 2), st.sampled_from(results), st.floats(0, 3)), max_size=60)


@given(st.just("") | st.just("/healthz"), st.data())
def test_no_failed_origin_is_chosen_while_a_healthy_one_exists(check_path, data):
    pool, now = pool_of(A, B, BACKUP, check_path=check_path), 0.0
    checks = ["pass", "miss"] if check_path else []  # without a path there are no checks
    for index, result, pause_s in data.draw(events(FILLS + checks)):
        state, now = pool.states[index], now + pause_s
        match result:
            case "success":
                pool.on_success(state, 0.0)
            case "failure":
                pool.on_failure(state, "timeout", now)
            case "request":
                pool.on_request(state, now)
            case "abort":
                state.on_abort()
            case _:
                pool.on_check(state, result == "pass", now)
        chosen = pool.choose("/1", now)
        if any(pool.is_up(each) for each in pool.states):
            assert chosen.paused_until is None or now >= chosen.paused_until
            assert chosen.check_failures_in_row < 3
