"""The files of stored responses: complete ones can be loaded, and damaged ones are detected."""

import os
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from cache.fake_origin import read
from edge.cache.disk.body import FileBody
from edge.cache.disk.files import Files
from edge.cache.disk.layout import META_MAX_BYTES, DamagedError, Meta, encode_meta
from edge.cache.disk.workers import Workers
from edge.http.body import BodyRange, BrokenBodyError
from edge.http.response import Lifetime

META = Meta(
    key="/live/v240/7.m4s",
    status=200,
    headers={"Content-Type": "video/mp4", "X": "é"},
    etag='"a"',
    last_modified="",
    stored_at=1.7e9,
    initial_age_s=2.0,
    lifetime=Lifetime(3600.0, 0.0, 300.0),
    tags=("event-7", "all"),
    purges=5,
)
BODY = bytes(range(256)) * 40
NEVER = float("inf")


@pytest.fixture
def files(tmp_path):
    workers = Workers("test", 1, 4)
    made = Files(tmp_path, workers)
    made.prepare()
    yield made
    workers.close()


def loaded(files, serial):
    head, body = files.load(serial, stream_from=1 << 40, verify=True)
    assert isinstance(body, bytes)
    return head.meta, head.stale_from, body


def test_a_written_file_can_be_loaded(files):
    for serial, body in ((1, BODY), (0xFFFF_0000_0102, b""), (258, b"x" * 5000)):
        files.write(serial, encode_meta(META), body)
        assert loaded(files, serial) == (META, NEVER, body)
        head = files.read_header(serial)
        assert head.size_bytes >= Path(files.path(serial)).stat().st_size
        assert head.size_bytes % 4096 == 0
    assert files.list_objects() == ([1, 258, 0xFFFF_0000_0102], 0)


def test_long_metadata_can_be_loaded(files):
    long = Meta(**{name: getattr(META, name) for name in META.__struct_fields__} | {"etag": "e" * 50_000})
    files.write(1, encode_meta(long), BODY)
    assert loaded(files, 1) == (long, NEVER, BODY)


@pytest.mark.parametrize("header", ["\udcff", "x" * META_MAX_BYTES])
def test_invalid_or_oversized_metadata_is_refused(header):
    with pytest.raises(ValueError, match=r"too large|surrogates"):
        encode_meta(
            Meta(
                **{name: getattr(META, name) for name in META.__struct_fields__} | {"headers": {"X": header}}
            )
        )


def test_a_file_can_be_marked_as_stale(files):
    files.write(1, encode_meta(META), BODY)
    files.mark_stale(1, 1.8e9)
    assert loaded(files, 1) == (META, 1.8e9, BODY)
    files.mark_stale(2, 1.8e9)  # does not exist


def test_a_removed_file_is_gone(files):
    files.write(1, encode_meta(META), BODY)
    for _ in range(2):
        files.remove(1)
    assert files.list_objects() == ([], 0)
    with pytest.raises(FileNotFoundError):
        files.read_header(1)


async def test_an_open_body_is_readable_after_its_file_is_removed(files):
    files.write(1, encode_meta(META), BODY)
    _, body = files.load(1, stream_from=10, verify=True)
    assert isinstance(body, FileBody)
    files.remove(1)
    assert await read(BodyRange(body, 0, len(body))) == BODY
    assert await read(BodyRange(body, 100, 1000)) == BODY[100:1100]
    files.write(2, encode_meta(META), body)  # a revalidated object is copied
    assert loaded(files, 2) == (META, NEVER, BODY)


async def test_reading_a_truncated_body_fails(files):
    files.write(1, encode_meta(META), BODY)
    _, body = files.load(1, stream_from=10, verify=False)
    assert isinstance(body, FileBody)
    os.truncate(files.path(1), 5000)
    with pytest.raises(BrokenBodyError):
        await read(BodyRange(body, 0, len(body)))


@given(cut=st.integers(0, 10_000))
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=25)
def test_a_truncated_file_is_damaged(files, cut):
    files.write(1, encode_meta(META), BODY)
    os.truncate(files.path(1), cut)
    with pytest.raises(DamagedError):
        files.read_header(1)
    files.remove(1)


@given(at=st.integers(0, 10_500), flip=st.integers(1, 255), stream=st.booleans())
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=60)
def test_every_changed_byte_is_detected(files, at, flip, stream):
    files.write(1, encode_meta(META), BODY)
    path = Path(files.path(1))
    whole = bytearray(path.read_bytes())
    at %= len(whole)
    whole[at] ^= flip
    path.write_bytes(whole)
    with pytest.raises(DamagedError):
        files.load(1, stream_from=10 if stream else 1 << 40, verify=True)
    files.remove(1)


def test_a_failed_write_leaves_no_file(files, tmp_path):
    (tmp_path / "objects" / "01").write_bytes(b"in the way")
    with pytest.raises(NotADirectoryError):
        files.write(1, encode_meta(META), BODY)
    assert not list((tmp_path / "tmp").iterdir())


def test_temporary_files_are_removed_at_the_start(files, tmp_path):
    (tmp_path / "tmp" / "0000000000000001").write_bytes(b"half")
    (tmp_path / "tmp" / "folder").mkdir()
    files.prepare()
    assert [one.name for one in (tmp_path / "tmp").iterdir()] == ["folder"]


def test_files_with_other_names_are_not_listed(files, tmp_path):
    files.write(1, encode_meta(META), BODY)
    folder = tmp_path / "objects" / "01"
    for name in ("README", "0000000000000002", "00000000000000001", "000000000000000g", "-000000000000001"):
        (folder / name).write_bytes(b"junk")
    assert files.list_objects() == ([1], 5)
