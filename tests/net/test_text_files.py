"""Text files as editors on several systems save them."""

import os

import pytest

from edge.model import ConfigError
from edge.net.text_files import LINE_MAX, read_lines, read_text

TEXT = "zone = 'मुंबई'\nisp = ''\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_encodings_and_line_ends(tmp_path, encoding, line_end):
    file = tmp_path / "file"
    file.write_bytes(TEXT.replace("\n", line_end).encode(encoding))
    assert read_text(str(file), "--config") == TEXT
    assert [line for _, line in read_lines(str(file), "--config")] == TEXT.splitlines(keepends=True)


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "No such file"),
        (b"caf\xe9", "it is not UTF-8 text"),
        (TEXT.encode("utf-16"), "it is not UTF-8 text; save it as UTF-8"),
    ],
)
def test_a_file_that_cannot_be_read(tmp_path, content, message):
    file = tmp_path / "file"
    if content is not None:
        file.write_bytes(content)
    with pytest.raises(ConfigError, match=f"--config: {file} cannot be read: {message}"):
        read_text(str(file), "--config")
    with pytest.raises(ConfigError, match=f"--config: {file} cannot be read: {message}"):
        list(read_lines(str(file), "--config"))


def test_a_file_may_be_as_large_as_its_limit(tmp_path):
    (file := tmp_path / "file").write_text("12345")
    assert read_text(str(file), "--config", 5) == "12345"
    with pytest.raises(ConfigError, match=f"--config: {file} has more than 4 bytes; "):
        read_text(str(file), "--config", 4)


def test_a_line_that_is_too_long_is_refused_with_its_number(tmp_path):
    (file := tmp_path / "file").write_text("a\n")
    os.truncate(file, 1 << 40)  # takes no room on the disk
    with pytest.raises(ConfigError, match=f"{file}, line 2: has more than {LINE_MAX:,} characters"):
        list(read_lines(str(file), "--from"))
