from hypothesis import given
from hypothesis import strategies as st

from edge.model import PURGE_MAX_BYTES, PurgeRecord
from edge.state.orders import revocations
from edge.state.orders.events import TICK_BITS
from edge.state.orders.revocations import NO_END, UNDO_KEPT_S, Revocation, Revocations, ids_in, record_keys

A, B = "a" * 16, "b" * 16
NOW = 1_800_000_000
DAY_S = 86_400


def record(rank, until_s, *ids):
    [key] = record_keys(ids)
    return PurgeRecord(1, 1, rank, "pune", 1000 * NOW << TICK_BITS, key, str(until_s))


def table_of(*records, now_s=NOW):
    table = Revocations()
    table.expire(now_s)
    for one in records:
        table.apply(one)
    return table


def test_revocation_ends_at_its_time():
    table, changed = table_of(record(1, NOW + 10, A), record(2, NOW + 20, B)), []
    table.subscribe(changed.append)
    table.expire(NOW + 9)
    assert (A in table, B in table, table.revoked, changed) == (True, True, 2, [])
    table.expire(NOW + 10)
    assert (A in table, B in table, table.revoked, changed) == (False, True, 1, [A])
    table.expire(NOW + 20)
    assert (table.entries, table.digest, table.revoked) == ({}, 0, 0)


def test_node_that_was_away_cannot_bring_back_what_was_undone():
    month = record(1, NOW + 30 * DAY_S, A)
    table = table_of(month, record(2, 0, A))
    table.expire(NOW + 29 * DAY_S)
    table.apply(month)
    assert A not in table
    table.apply(record(3, NOW + 30 * DAY_S, A))
    assert A in table


def test_revocation_without_an_end_lasts_until_it_is_undone_and_then_frees_its_room():
    forever, undo = record(1000 * NOW, NO_END, A), record(1000 * NOW + 1, 0, A)
    assert A in table_of(forever, now_s=NOW + 3650 * DAY_S)
    for records in ((forever, undo), (undo, forever)):
        table = table_of(*records)
        table.expire(NOW + UNDO_KEPT_S - 1)
        table.apply(forever)
        assert A not in table
        table.expire(NOW + UNDO_KEPT_S + 1)
        assert table.entries == {}


@given(
    st.lists(
        st.tuples(st.integers(1, 4), st.sampled_from([0, NOW - 1, NOW + 5, NOW + 9]), st.sampled_from([A, B]))
    ),
    st.randoms(),
)
def test_orders_may_arrive_in_any_sequence_and_twice(orders, rng):
    records = [record(*one) for one in orders]
    first, second = table_of(*records), table_of(*rng.sample(2 * records, 2 * len(records)))
    assert (first.entries, first.digest, first.revoked) == (second.entries, second.digest, second.revoked)
    assert first.revoked == (A in first) + (B in first)


def test_many_ids_fit_into_records():
    ids = [f"{number:016x}" for number in range(1000)]
    records = [PurgeRecord(1, 1, 1, "pune", 0, key, "1") for key in record_keys(ids)]
    assert [ident for one in records for ident in ids_in(one)] == ids
    assert all(len(one.key) <= PURGE_MAX_BYTES and not one.is_purge for one in records)


def test_malformed_record_is_ignored():
    """Ids become names of files."""
    for key, body in (("revoke:../../etc/passwd", "9"), (f"revoke:{A}", "soon"), (f"revoke:{A}\n", "9")):
        assert table_of(PurgeRecord(1, 1, 1, "pune", 0, key, body)).entries == {}


def test_table_has_a_bound(monkeypatch):
    monkeypatch.setattr(revocations, "REVOCATIONS_MAX", 2)
    table = Revocations()
    for number in range(5):
        table.merge(f"{number:016x}", Revocation(1, NOW, NOW))
    assert (len(table.entries), table.dropped) == (4, 1)
