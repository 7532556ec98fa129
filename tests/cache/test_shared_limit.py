"""How a limit is divided among services and priorities."""

import asyncio

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.cache.shared_limit import FillClaim, Priority, SharedLimit

LIVE, RECORDING, PREFETCH = Priority


def take_all(limit, service, priority):
    """Take single units while they fit, and return their holders."""
    holders, claim = [], FillClaim(service, priority)
    while limit.has_space(claim):
        holders.append(object())
        limit.count(holders[-1], claim)
    return holders


async def waiting(limit, holder, claim, amount=1):
    task = asyncio.create_task(limit.take(holder, claim, amount))
    await asyncio.sleep(0)
    assert not task.done()
    return task


@pytest.mark.parametrize(("priority", "taken"), [(LIVE, 896), (RECORDING, 768), (PREFETCH, 512)])
def test_a_service_alone_uses_most_of_a_limit(priority, taken):
    assert len(take_all(SharedLimit(1024), "a", priority)) == taken


def test_live_fills_use_all_of_a_limit_of_one_service():
    limit = SharedLimit(128, is_of_one_service=True)
    assert [len(take_all(limit, "a", one)) for one in (PREFETCH, RECORDING, LIVE)] == [64, 32, 32]


@given(st.lists(st.sampled_from(Priority), min_size=1, max_size=4), st.sampled_from(Priority))
def test_one_service_leaves_room_for_any_fill_of_another(priorities, other):
    limit = SharedLimit(1024)
    for priority in priorities:
        take_all(limit, "slow", priority)
    assert len(take_all(limit, "other", other)) >= 64
    assert limit.used <= limit.size


def test_recordings_of_many_services_leave_room_for_live_fills():
    limit = SharedLimit(1024)
    for number in range(64):
        take_all(limit, f"archive{number}", RECORDING)
    assert len(take_all(limit, "live", LIVE)) == 56


@pytest.mark.parametrize(("size", "has_space"), [(0, False), (1, True)])
def test_an_amount_above_the_limit_fits_alone_unless_the_limit_is_zero(size, has_space):
    assert SharedLimit(size).has_space(FillClaim("a"), 5) == has_space


async def test_waits_end_by_priority_and_then_by_age():
    limit, order = SharedLimit(1), []
    limit.count("first", FillClaim("a"))
    priorities = {"prefetch": PREFETCH, "film": RECORDING, "joined": PREFETCH, "live": LIVE, "live 2": LIVE}
    claims = {name: FillClaim("a", priority) for name, priority in priorities.items()}
    tasks = [await waiting(limit, name, claim) for name, claim in claims.items()]
    claims["joined"].raise_to(LIVE)
    for _ in claims:
        limit.release(order[-1] if order else "first")
        order += [name for name in claims if name in limit]
    assert order == ["live", "live 2", "joined", "film", "prefetch"]
    await asyncio.gather(*tasks)


async def test_small_recordings_do_not_overtake_a_live_fill_of_their_service():
    limit = SharedLimit(100)
    limit.count("first", FillClaim("a"), 50)
    live = await waiting(limit, "live", FillClaim("a", LIVE), 50)
    assert limit.has_space(FillClaim("b"))
    film = await waiting(limit, "film", FillClaim("a"))
    live.cancel()
    await film
    assert limit.used == 51


@pytest.mark.parametrize("is_granted_first", [False, True])
async def test_a_cancelled_wait_keeps_nothing(is_granted_first):
    limit = SharedLimit(1)
    limit.count("first", FillClaim("a"))
    task = await waiting(limit, "second", FillClaim("a"))
    if is_granted_first:
        limit.release("first")
    task.cancel()
    limit.release("first")
    await asyncio.wait([task])
    assert (limit.used, limit.has_space(FillClaim("a", PREFETCH))) == (0, True)
