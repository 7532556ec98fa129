"""Files with header fields for origins."""

import pytest

from edge.config.origin_headers import parse_origin_headers
from edge.model import ConfigError
from edge.net.text_files import decode_text


def test_fields_are_read():
    text = "\ufeff# comment\n  # another\n\nauthorization:  Bearer a b \r\nX-Key: 1:2\n"
    assert parse_origin_headers(decode_text(text.encode()), "file") == {
        "Authorization": "Bearer a b",
        "X-Key": "1:2",
    }


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("X-Key", "file:1: is not a header field"),
        ("\nX-Key: ä", "file:2: is not a header field"),
        ("X Key: 1", "file:1: is not a header field"),
        ("host: a", "file:1: host is set by the cache itself; use origin_host"),
        ("Range: bytes=0-", "file:1: Range is set by the cache itself; remove it"),
        ("X-Key: 1\nx-key: 2", "file:2: x-key is given twice"),
        ("\n".join(f"X-{number}: 1" for number in range(65)), "file: has 65 fields"),
    ],
)
def test_a_mistake_is_named_by_line(text, problem):
    with pytest.raises(ConfigError) as error:
        parse_origin_headers(text, "file")
    assert str(error.value).startswith(problem)
