import time
from pathlib import Path

import pytest

from edge.nginx import cache_files
from edge.nginx.cache_file_header import ResponseId, mark_stale, parse_header, parse_response_id, read_header
from edge.nginx.shared_folder import SharedFolder
from nginx.cache_files import HEADERS, cache_file


def test_header_has_key_tags_and_response_id():
    file = cache_file(body=b"media")
    header = parse_header(file, len(file))
    assert header == (b"/live/7.m4s|||", ResponseId("abcd", 7, 1_700_000_000), ("final", "v240"), 5)
    assert parse_response_id(str(header.response_id)) == header.response_id


@pytest.mark.parametrize("length", [0, 7, 16, 336, 350, len(cache_file()) - 1])
def test_incomplete_header_is_rejected(length):
    assert parse_header(cache_file()[:length], length) is None


@pytest.mark.parametrize("text", ["", "x", "a-b-c", "a-1-", "-1-1", "a-²-1", "a-1"])
def test_malformed_response_id_is_rejected(text):
    assert parse_response_id(text) is None


def test_long_header_is_read_completely(tmp_path):
    headers = HEADERS + b"".join(b"X-%d: %s\r\n" % (number, 100 * b"x") for number in range(100))
    (tmp_path / "file").write_bytes(cache_file(headers=headers, body=b"media"))
    assert read_header(tmp_path / "file").body_bytes == 5
    assert read_header(tmp_path / "missing") is None


def test_marking_a_file_stale_never_extends_its_lifetime(tmp_path):
    path = tmp_path / "file"
    for before, after in ((2_000_000_000, 999), (500, 500)):
        path.write_bytes(cache_file(valid_sec=before, body=b"media"))
        assert mark_stale(path, 1000.9)
        assert path.read_bytes() == cache_file(valid_sec=after, body=b"media")
    assert mark_stale(tmp_path / "missing", 1000.0)
    path.write_bytes(cache_file(version=6))
    assert not mark_stale(path, 1000.0)


def test_files_that_cannot_be_purged_are_reported(tmp_path):
    folder = SharedFolder(tmp_path)
    name = 30 * "0" + "ab"
    Path(folder.cache_file(name)).mkdir(parents=True)  # a folder in place of the file
    assert cache_files.purge_files(folder, [name, 32 * "1"], None).failed == [name]
    assert cache_files.purge_files(folder, [name], time.time()).error
    assert cache_files.list_files(folder).complete == [name]
    assert cache_files.read_headers(folder, [name]) == [(name, None)]
