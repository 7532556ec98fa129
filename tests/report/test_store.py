"""A node's records when its file fails or is full."""

import random
import shutil
import sqlite3
from contextlib import closing

import pytest

from edge.report.answers import Wanted, read_overview
from edge.report.file import ReportFile
from edge.report.records import BLOCK_S, SENT, TOTAL, Event, Notes, Row, Span, encode
from edge.report.store import RecordStore, Sample

FIRST_BLOCK = 3_000_000  # in 2027
DAY = Wanted(Span(0, 86_400))


@pytest.fixture
def file(tmp_path):
    with closing(ReportFile(tmp_path, "edge")) as file:
        yield file


def store_of(file):
    return RecordStore("pune", file, lambda name: name)


def send(store, blocks):
    """One byte in each block."""
    for block in blocks:
        store.add(Sample(block * BLOCK_S, block * BLOCK_S + 1, {TOTAL: {SENT: 1}}))
        store.write()


def sent(store):
    return read_overview(store, DAY).totals[TOTAL].get(SENT, 0)


def execute(file, statement):
    file.close()
    with closing(sqlite3.connect(file.path, isolation_level=None)) as db:
        db.execute(statement)


def test_full_disk_loses_nothing_and_warns_once(file, monkeypatch, caplog):
    store = store_of(file)
    open_file = file._open

    def open_full_file():
        db = open_file()
        db.execute("PRAGMA max_page_count = 1")
        return db

    with monkeypatch.context() as patch:
        patch.setattr(file, "_open", open_full_file)
        send(store, range(60))
        assert "disk is full" in store.problem
        assert sent(store) == 60
    file.close()
    store.write()
    assert (store.problem, sent(store_of(file))) == ("", 60)
    assert [record.levelname for record in caplog.records].count("WARNING") == 1


@pytest.mark.parametrize("damage", ["substr(sums, 1, length(sums) - 1)", "'text'", "notes"])
def test_damaged_record_is_left_out(file, damage):
    send(store_of(file), range(3))
    execute(file, f"UPDATE records SET sums = {damage} WHERE block = 1")
    store = store_of(file)
    assert (sent(store), store.errors) == (2, 1)


def places_to_damage(size_bytes):
    """The headers of the file and of its first pages, and random places."""
    headers = [page * 4096 + offset for page in range(6) for offset in (0, 8, 4096 - 64)]
    return [*range(16, 112, 8), *headers, *random.Random(1).sample(range(size_bytes - 64), 40)]


@pytest.mark.parametrize(
    "streams", [3, pytest.param(64, marks=pytest.mark.nightly)], ids=["small", "several pages"]
)
@pytest.mark.parametrize("noise", [bytes, random.Random(2).randbytes], ids=["zeros", "random"])
def test_64_damaged_bytes_cost_only_the_records_that_they_touch(file, tmp_path, streams, noise):
    store = store_of(file)
    rng = random.Random(3)
    for block in range(FIRST_BLOCK, FIRST_BLOCK + 30):
        for step in range(0, BLOCK_S, 60):
            amounts = {TOTAL: {SENT: 6}, SENT: {f"/{number}": rng.random() for number in range(streams)}}
            store.add(Sample(block * BLOCK_S + step, block * BLOCK_S + step + 10, amounts))
        store.write()
    store.close()
    whole = file.path.read_bytes()
    wanted = Wanted(Span(FIRST_BLOCK * BLOCK_S, (FIRST_BLOCK + 30) * BLOCK_S))
    for place in places_to_damage(len(whole)):
        (folder := tmp_path / "damaged").mkdir()
        (folder / "report.db").write_bytes(whole[:place] + noise(64) + whole[place + 64 :])
        with closing(store_of(ReportFile(folder, "edge"))) as store:
            found = read_overview(store, wanted)
        lost = 30 - found.totals[TOTAL].get(SENT, 0) / 60
        assert lost in (0, 1, 2), place  # two, if the bytes are at the border between them
        assert (found.problem, found.was_damaged or not lost) == ("", True), place
        with closing(store_of(ReportFile(folder, "edge"))) as store:
            assert read_overview(store, wanted).totals[TOTAL] == found.totals[TOTAL]
        shutil.rmtree(folder)


@pytest.mark.parametrize("has_file", [True, False])
def test_copies_push_out_no_own_record(file, monkeypatch, has_file):
    monkeypatch.setattr("edge.report.file.USED_MAX_BYTES", 100_000)
    monkeypatch.setattr("edge.report.store.MEMORY_MAX_BYTES", 100_000)
    send(store := store_of(file if has_file else None), range(10))
    for block in range(50):
        store.put("agra", Row(block, 1, encode(Notes("agra")), bytes(10_000), is_copy=True))
        store.write()
    kept = [label.key[0] for label in read_overview(store, DAY).copies]
    assert (sent(store), kept) == (10, list(range(50 - len(kept), 50)))
    assert 5 <= len(kept) < 10


def test_file_of_a_newer_version_is_left_alone(file):
    execute(file, "PRAGMA user_version = 2")
    before = file.path.read_bytes()
    send(store := store_of(file), [1])
    assert (sent(store), file.path.read_bytes()) == (1, before)
    assert "needs a newer version" in store.problem


def test_records_of_another_cluster_do_not_count(file, tmp_path):
    with closing(store_of(ReportFile(tmp_path, "trial"))) as other:
        send(other, [1, 2])
    send(store := store_of(file), [2])
    assert sent(store) == 1


def test_late_figures_add_to_a_closed_block(file):
    send(store := store_of(file), [1, 2, 3, 4, 1])
    assert sent(store) == 5


def test_file_keeps_the_latest_blocks_whatever_the_clock_says(file, monkeypatch):
    monkeypatch.setattr("edge.report.file.BLOCKS_MAX", 3)
    send(store := store_of(file), [1, 2, 3, 1_000_000])
    assert store.blocks() == [2, 3, 1_000_000]


def test_file_stays_below_64_mib(file, tmp_path):
    file.write(Row(block, 1, b"", bytes(500_000)) for block in range(150))
    assert sum(path.stat().st_size for path in tmp_path.iterdir()) < 64 * 2**20
    assert file.blocks()[-100:] == list(range(50, 150))


def test_memory_keeps_the_latest_records(monkeypatch):
    monkeypatch.setattr("edge.report.store.MEMORY_MAX_BYTES", 2000)
    send(store := store_of(None), range(100))
    assert 50 < store.dropped["record"] < 100
    assert store.blocks() == list(range(store.dropped["record"], 100))


def test_flood_of_one_kind_of_event_hides_no_other():
    store = store_of(None)
    for kind in [*1000 * ["stream"], "origin"]:
        store.add(Event(1, kind, "", ""))
    store.write()
    overview = read_overview(store, DAY)
    assert (overview.events[-1].kind, overview.lacks_events, store.dropped["event"]) == ("origin", True, 800)
