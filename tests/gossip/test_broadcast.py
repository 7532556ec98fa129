import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.gossip.broadcast import Broadcasts, Queue, TakenUpdates, retransmit_limit

SIZES = st.lists(st.integers(1, 400), max_size=30)


def filled(urgent, regular, bulk):
    """Queues with updates of these sizes."""
    broadcasts = Broadcasts()
    for queue, sizes in zip(queues(broadcasts), (urgent, regular, bulk), strict=True):
        for number, size in enumerate(sizes):
            queue.put(str(number), b"x" * size, 3)
    return broadcasts


def queues(broadcasts):
    return broadcasts.urgent, broadcasts.regular, broadcasts.bulk


def keys(queue):
    return [key for key, _ in queue.records()]


def send_next(queue):
    key, encoded = queue.records()[0]
    selection = TakenUpdates()
    queue.take(len(encoded) + 1, selection)
    for _, sends, batch in selection.batches:
        queue.mark_sent(sends, batch)
    return key


@given(SIZES, SIZES, SIZES, st.integers(0, 2000))
def test_selection_uses_the_budget_and_can_be_restored(urgent, regular, bulk, budget):
    broadcasts = filled(urgent, regular, bulk)
    before = [sorted(queue.records()) for queue in queues(broadcasts)]
    selection = broadcasts.take(budget)
    payload = b",".join(broadcasts.messages(selection))
    assert not selection.batches or len(payload) <= budget
    space = budget - broadcasts.regular.overhead_bytes - broadcasts.bulk.overhead_bytes - 2
    for queue in queues(broadcasts):
        if remaining := queue.records():
            assert selection.bytes + len(remaining[0][1]) + 1 > space, "the next update would have fitted"
    broadcasts.restore(selection)
    assert [sorted(queue.records()) for queue in queues(broadcasts)] == before


def test_each_class_gets_its_share():
    broadcasts = filled([90] * 100, [90] * 100, [90] * 100)
    selection = broadcasts.take(1014)
    counts = [
        sum(len(batch) for one, _, batch in selection.batches if one is queue) for queue in queues(broadcasts)
    ]
    assert counts == [4, 4, 2]


@pytest.mark.parametrize("sizes", [([], [99] * 100, []), ([99], [], [99] * 100)])
def test_classes_use_the_share_that_others_leave(sizes):
    assert filled(*sizes).take(1014).bytes == 10 * 100


def test_update_sent_least_goes_first_then_the_newest():
    queue = Queue()
    for key in "abc":
        queue.put(key, key.encode(), 2)
    assert keys(queue) == ["c", "b", "a"]
    assert send_next(queue) == "c"
    assert keys(queue) == ["b", "a", "c"]
    assert [send_next(queue) for _ in range(5)] == ["b", "a", "a", "b", "c"]
    assert keys(queue) == []


def test_updates_in_one_datagram_keep_their_order():
    broadcasts = Broadcasts()
    for key in "abc":
        broadcasts.urgent.put(key, key.encode(), 3)
    broadcasts.mark_sent(broadcasts.take(100))
    assert keys(broadcasts.urgent) == ["c", "b", "a"]


def test_newer_update_replaces_the_one_with_the_same_key():
    queue = Queue()
    queue.put("pune", b"old", 1)
    queue.put("pune", b"new", 1)
    assert queue.records() == [("pune", b"new")]
    queue.remove("pune")
    queue.remove("unknown")
    assert len(queue) == 0


def test_retransmit_limit_grows_with_the_logarithm_of_the_cluster():
    assert [retransmit_limit(4, members) for members in (1, 8, 9, 99, 999, 5000)] == [4, 4, 4, 8, 12, 16]


def test_a_quality_report_above_its_share_is_sent_although_loads_fill_all_datagrams():
    broadcasts = filled([], [40] * 1000, [90] * 100)
    broadcasts.quality.put("a", b"q" * 400, 1)
    for _ in range(3):
        broadcasts.mark_sent(broadcasts.take(3000))
    assert not len(broadcasts.quality)
