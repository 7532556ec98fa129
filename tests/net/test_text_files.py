"""Text files as editors on several systems save them."""

import pytest

from edge.model import ConfigError
from edge.net.text_files import read_text

TEXT = "zone = 'मुंबई'\nisp = ''\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_encodings_and_line_ends(tmp_path, encoding, line_end):
    file = tmp_path / "file"
    file.write_bytes(TEXT.replace("\n", line_end).encode(encoding))
    assert read_text(str(file), "--config") == TEXT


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
