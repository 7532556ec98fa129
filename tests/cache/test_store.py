"""S3-FIFO eviction, compared with a model of the paper and with other policies."""

import itertools
import random
from collections import OrderedDict

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.cache import store as module
from edge.cache.store import Store

STEPS = st.lists(
    st.tuples(st.sampled_from(["put", "put", "get", "get", "drop"]), st.integers(0, 30), st.integers(0, 60)),
    max_size=200,
)

Steps = list[tuple[str, int, int]]


class Model:
    """S3-FIFO as in the paper, with lists. Sizes count, and replaced objects stay in the main queue."""

    def __init__(self, bytes_max, objects_max):
        self.bytes_max, self.objects_max = bytes_max, objects_max
        self.small = []
        self.main = []
        self.ghost = []
        self.size = {}
        self.uses = {}

    def get(self, key):
        if key in self.size:
            self.uses[key] = min(3, self.uses[key] + 1)
        return key in self.size

    def drop(self, key):
        if self.size.pop(key, None) is not None:
            (self.small if key in self.small else self.main).remove(key)

    def put(self, key, size):
        was_main, uses = key in self.main, self.uses.get(key, 0) if key in self.size else 0
        known = key in self.ghost
        self.drop(key)
        while sum(self.size.values()) + size > self.bytes_max or len(self.size) >= self.objects_max:
            self.evict()
        to_main = was_main or known or uses > 0
        if to_main and key in self.ghost:
            self.ghost.remove(key)
        (self.main if to_main else self.small).append(key)
        self.size[key], self.uses[key] = size, uses

    def evict(self):
        small_bytes = sum(self.size[key] for key in self.small)
        full = small_bytes > 0.1 * self.bytes_max or len(self.small) > 0.1 * self.objects_max
        if self.small and (full or not self.main):
            key = self.small.pop(0)
            if self.uses[key] > 1:
                self.uses[key] = 0
                self.main.append(key)
                return
            del self.size[key]
            self.ghost = [*(one for one in self.ghost if one != key), key]
            self.ghost = self.ghost[-max(16, len(self.size)) :]
        else:
            key = self.main.pop(0)
            if self.uses[key]:
                self.uses[key] -= 1
                self.main.append(key)
            else:
                del self.size[key]


@given(STEPS)
def test_the_store_agrees_with_a_model_of_the_paper(steps):
    follow(steps)


@pytest.mark.parametrize("seed", range(3))
def test_the_store_agrees_with_the_model_over_a_long_time(seed):
    rng = random.Random(seed)
    what = ["put"] * 10 + ["get"] * 10 + ["drop"]
    follow([(rng.choice(what), rng.randrange(40), rng.randrange(60)) for _ in range(5_000)])


def follow(steps):
    store = Store(bytes_max=200, objects_max=8)
    model = Model(200, 8)
    latest = {}
    for number, (what, name, size) in enumerate(steps):
        key = str(name)
        if what == "put":
            assert store.put(key, number, size)
            model.put(key, size)
            latest[key] = number
        elif what == "drop":
            store.drop(key)
            model.drop(key)
        else:
            assert store.get(key) == (latest[key] if model.get(key) else None)
        assert len(store) == len(model.size) <= 8
        assert store.size_bytes == sum(model.size.values()) <= 200
        assert len(store._ghost) <= 16
    assert {key for key in latest if store.peek(key) == latest[key]} == set(model.size)
    assert all(store.peek(key) is None for key in latest if key not in model.size)


def test_an_oversized_value_is_refused_and_removes_the_old_one():
    store = Store(bytes_max=10, objects_max=10)
    assert store.put("a", "small", 5)
    assert not store.put("a", "large", 11)
    assert store.get("a") is None
    assert store.size_bytes == 0


def test_a_lower_limit_evicts_immediately():
    store = Store(bytes_max=1_000, objects_max=100)
    for number in range(10):
        store.restore(str(number), number, 100)
    store.limit(450)
    assert (store.bytes_max, store.size_bytes, store.evictions) == (450, 400, 6)
    assert [number for number in range(10) if store.peek(str(number)) is not None] == [6, 7, 8, 9]


def test_one_put_spares_a_limited_number_of_objects(monkeypatch):
    monkeypatch.setattr(module, "_SPARED_MAX", 10)
    store = Store(bytes_max=10_000, objects_max=100)
    for number in range(100):
        store.restore(str(number), number, 100)
        for _ in range(3):
            store.get(str(number))
    store.put("new", 0, 100)
    assert store.peek("10") is None  # only ten were spared, although all had been used
    assert [store._main[str(number)].frequency for number in (0, 9, 11, 99)] == [2, 2, 3, 3]


def hits_of(trace, capacity, policy):
    """The number of hits with FIFO or LRU."""
    held = OrderedDict()
    hits = 0
    for key in trace:
        if key in held:
            hits += 1
            if policy == "lru":
                held.move_to_end(key)
            continue
        held[key] = None
        if len(held) > capacity:
            held.popitem(last=False)
    return hits


def test_the_hit_rate_is_better_than_that_of_fifo_and_lru():
    """Zipf(1.0) over 5,000 objects with space for 500, and a scan of 1,000 new ones after every 5,000 requests."""
    rng = random.Random(7)
    weights = list(itertools.accumulate(1 / rank for rank in range(1, 5_001)))
    popular = rng.choices(range(5_000), cum_weights=weights, k=50_000)
    trace = []
    for number in range(10):
        trace += popular[number * 5_000 : (number + 1) * 5_000]
        trace += range(10_000 * (number + 1), 10_000 * (number + 1) + 1_000)
    store = Store(bytes_max=500, objects_max=10_000)
    hits = 0
    for key in trace:
        if store.get(str(key)) is None:
            store.put(str(key), key, 1)
        else:
            hits += 1
    share, fifo, lru = (
        count / len(trace) for count in (hits, hits_of(trace, 500, "fifo"), hits_of(trace, 500, "lru"))
    )
    assert share > fifo + 0.08
    assert share > lru + 0.04
