"""The lines of keys in a TOML text."""

import pytest

from edge.config.toml import KeyLines

TEXT = """\
origins = [
  "a]",  # [[services]]
]
note = '''
[[services]]
'''
[zones.pune]
nodes = { pune-1 = "10.0.0.1" }

[[services]]
name = "a"
[[cdns]]
[[services]]
"name" = "b"
[services.headers]
via.x = 1
"""


@pytest.mark.parametrize(
    ("keys", "line"),
    [
        (("origins",), 1),
        (("note",), 4),
        (("zones", "pune", "nodes", "pune-1"), 8),
        (("zones", "pune", "missing"), 7),
        (("services", 0, "name"), 11),
        (("services", 1, "name"), 14),
        (("services", 1, "missing"), 13),
        (("services", 1, "headers", "via", "x"), 16),
        (("cdns", 0, "name"), 12),
        (("missing",), 0),
    ],
)
@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_line_of_a_key_or_of_the_nearest_table(keys, line, line_end):
    assert KeyLines(TEXT.replace("\n", line_end)).find(*keys) == line
