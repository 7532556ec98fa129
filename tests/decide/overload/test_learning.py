"""A node learns the limit of a link that is full, and nothing from what only looks like one."""

import math
import random
from itertools import pairwise

import pytest

from decide.overload.link_model import World, ramp
from edge.decide.overload.learning import Bandwidth, Reading, learn, slowed_shares
from edge.state.viewers.slowdown import Slowdown

SEEDS = [1, *(pytest.param(seed, marks=pytest.mark.nightly) for seed in (2, 3))]
pytestmark = pytest.mark.sim


def always(value):
    return lambda now: value


def changing_scenes(now):
    return random.Random(int(now / 7)).choice((0.5, 0.8, 1, 1, 1.2, 1.4))


def phones_after_30_s(now, rng):
    return 20_000 if now < 30 else rng.uniform(120, 600)


def from_60_s(before, after):
    return lambda now: before if now < 60 else after


def on_thin_path(share):
    return lambda rng: "thin" if rng.random() < share else "other"


GROWING = {"viewers": ramp(40, 200, 30, 90), "link_kbps": always(120_000)}
# The world, and the second by which the limit must be known.
FULL_LINKS = {
    "twice the viewers who fit": ({"viewers": ramp(8, 32, 30, 10), "link_kbps": always(25_500)}, 50),
    "five times": ({"viewers": ramp(5, 50, 30, 10), "link_kbps": always(16_000)}, 50),
    "too many for any bitrate": ({"viewers": ramp(1, 37, 30, 10), "link_kbps": always(4800)}, 50),
    "a crowd that grows for minutes": (
        {"viewers": ramp(40, 160, 30, 600), "link_kbps": always(120_000)},
        320,
    ),
    "long segments": (GROWING | {"segment_s": 6}, 150),
    "changing scenes": (GROWING | {"scene": changing_scenes}, 120),
    "a link without a queue": (GROWING | {"queue_s": 0}, 120),
    "three providers": (GROWING | {"provider": lambda rng: rng.choice("aaabbc")}, 120),
    "dash": (GROWING | {"has_playlists": False}, 120),
}
CROWD = {"viewers": ramp(20, 120, 30, 90)}
OTHER_CAUSES = {
    "a rush": {"viewers": ramp(5, 60, 30, 10), "scene": changing_scenes},
    "changing scenes": CROWD | {"scene": changing_scenes},
    "a few slow phones": {"viewers": ramp(8, 20, 30, 10), "last_mile": phones_after_30_s},
    "many slow phones": {"viewers": ramp(40, 200, 30, 40), "last_mile": phones_after_30_s},
    "packet loss": CROWD | {"flow_kbps": from_60_s(math.inf, 900)},
    "a slow origin": CROWD | {"origin_delay_s": from_60_s(0, 1.7)},
    "the path of the largest provider": CROWD | {"provider": on_thin_path(0.9), "path_kbps": always(50_000)},
    "the path of an unknown provider": CROWD
    | {"provider": on_thin_path(0.5), "path_kbps": always(25_000), "knows_providers": False},
    "one client": CROWD | {"network": lambda rng: "one", "link_kbps": always(40_000)},
}


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("case", FULL_LINKS)
def test_a_full_link_is_learned(case, seed):
    options, by_s = FULL_LINKS[case]
    world = World(**options, seed=seed).run(by_s + 30)
    assert world.learned_at < by_s
    assert world.known.kbps == pytest.approx(world.link_kbps(0), rel=0.15)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("case", OTHER_CAUSES)
def test_nothing_is_learned_from(case, seed):
    assert World(**OTHER_CAUSES[case], seed=seed).run(150).learned_at is None


@pytest.mark.parametrize("segment_s", [2, 6])
def test_the_limit_stays_through_its_trials(segment_s):
    world = World(viewers=ramp(20, 100, 30, 60), link_kbps=always(60_000), segment_s=segment_s).run(900)
    assert world.known.tried_at > 500
    assert len(set(world.limits[200:])) <= 2
    assert world.limits[200:] == [pytest.approx(60_000, rel=0.15)] * 700


@pytest.mark.parametrize("widened_at", [330, 450])
def test_a_widened_link_is_used_within_five_minutes_although_all_are_capped(widened_at):
    world = World(
        viewers=ramp(10, 200, 30, 150), link_kbps=lambda now: 30_000 if now < widened_at else math.inf
    )
    world.run(widened_at)
    assert world.cap.kbps == 200
    assert len(world.players) < 150
    assert sum(world.stalled[200:]) / len(world.stalled[200:]) < 0.01
    world.run(300)
    assert (world.known.kbps, world.cap.kbps, len(world.players)) == (0, None, 200)


def test_an_outdated_limit_caps_and_refuses_nobody():
    world = World(viewers=ramp(1, 100, 30, 60), known=Bandwidth().with_learned(8000))
    for _ in range(100):
        world.run(1)
        assert len(world.players) == world.viewers(world.now)
    assert (world.known.kbps, set(world.caps)) == (0, {None})


def test_a_link_that_has_narrowed_is_learned_anew():
    world = World(**GROWING, known=Bandwidth().with_learned(400_000)).run(150)
    assert world.known.kbps == pytest.approx(120_000, rel=0.15)


def test_the_speed_of_the_interface_is_an_upper_bound():
    assert World(**GROWING, known=Bandwidth(1_000_000)).run(20).known[:2] == (1_000_000, 0)
    known = World(**GROWING, known=Bandwidth(1_000_000)).run(150).known
    assert (known.source, known.kbps) == ("learned", pytest.approx(120_000, rel=0.15))


def test_an_interface_that_carries_more_than_it_states_is_no_bound():
    assert learn(Bandwidth(1000), [Reading(1200, 1)] * 24, 0).kbps == 0


@pytest.mark.parametrize(("is_explained", "kbps"), [(False, 250_000), (True, 0)])
def test_a_known_cause_teaches_nothing(is_explained, kbps):
    readings = [
        Reading(234_000, 120 + 10 * second, second / 30, second / 30, is_explained) for second in range(15)
    ]
    assert learn(Bandwidth(), readings, 0).kbps == kbps


@pytest.mark.parametrize("bursts", [(0, 0, 0, 1500), (1500, 0, 0, 0), (0, 0, 1500, 0)])
def test_bytes_that_wait_at_a_full_link_do_not_count(bursts):
    """The link carries 3,720 kbit of bodies a second. Each new viewer adds half a segment to its queue."""
    queued_kbit = [150 * (8 + 2 * second) + bursts[second % 4] * (second > 8) for second in range(16)]
    readings = [
        Reading(3720 + after - before, 10 + 2 * second, second / 20, second / 20)
        for second, (before, after) in enumerate(pairwise(queued_kbit))
    ]
    assert learn(Bandwidth(), readings, 0).kbps == pytest.approx(4000, rel=0.08)


@pytest.mark.parametrize(("spare_kbps", "kbps"), [(0, 0), (900, 1000)])
def test_what_neighbours_leave_of_a_common_link_proves_nothing(spare_kbps, kbps):
    readings = [Reading(1800, 10, spare_kbps=spare_kbps)] * 24
    assert learn(Bandwidth().with_learned(1000), readings, 0).kbps == kbps


def test_a_node_in_the_network_of_a_provider_learns_from_its_viewers():
    by_provider = {"jio": Slowdown(100, 40, 50, frozenset("abcd"))}
    assert slowed_shares(by_provider, "jio") == (0.4, 0.5)
    assert slowed_shares(by_provider, "") == (0, 0)
