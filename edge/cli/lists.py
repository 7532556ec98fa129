"""Reads files with one value on each line, also as Windows and spreadsheets write them."""

import re
from collections.abc import Iterator

from edge.config.columns import IN_QUOTES, unquote
from edge.model import ConfigError
from edge.net.text_files import read_lines

_QUOTED = re.compile(rf"=?{IN_QUOTES}[,;\s]*")  # a cell of CSV, perhaps before empty ones
_ROUNDED = re.compile(r"\d(?:[.,]\d+)?E\+\d+", re.IGNORECASE)
_JOINERS = dict.fromkeys((0x200C, 0x200D))  # invisible, but part of words in Indian scripts
# Where a second column begins. URLs and tokens may have commas and semicolons of their own.
AFTER_NAME = re.compile(r"[,;\t]|\s\s")
AFTER_URL = re.compile(r"\t|[,;]$|^[^?]*\.\w+[,;](?![^/?]*=)(?![^?]*\.(?:csmil|urlset)/)")


def read_list(file: str, option: str, next_column: re.Pattern[str]) -> Iterator[tuple[str, str]]:
    """Each value with its place for messages. A line that begins with # is given as it is.

    Raises:
        ConfigError: the file cannot be read, or a line may not be what was meant. It is not repeated: it may be secret.
    """
    # Files that were joined have several byte order marks, and `copy` ends them with Ctrl-Z.
    for where, line in read_lines(file, option):
        for cell in map(str.strip, line.removesuffix("\x1a").split("\ufeff")):
            if value := cell if cell.startswith("#") else _value(cell, where, next_column):
                yield where, value


def _value(cell: str, where: str, next_column: re.Pattern[str]) -> str:
    quoted = _QUOTED.fullmatch(cell)
    value = unquote(quoted[1]) if quoted else cell
    if _ROUNDED.fullmatch(value):
        raise ConfigError(where, "is a number that a spreadsheet has rounded", "export the column as text")
    if not quoted and (cell.startswith(('"', "'", "“", "[", "{")) or next_column.search(cell)):
        hint = 'keep only one column, and write a value that has commas or semicolons as "a,b"'
        raise ConfigError(where, "has several columns, or quotes of another kind", hint)
    if "\ufffd" in value or not value.translate(_JOINERS).isprintable():
        raise ConfigError(where, "has invisible or damaged characters", "save the whole file as UTF-8")
    return value
