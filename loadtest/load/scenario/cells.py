"""Splits a CSV or TSV file into rows, whichever separator a program has saved it with."""

import io
import re
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from edge.config.columns import read_csv, without_invisible
from edge.model import ConfigError
from edge.net.text_files import SAVE_AS_UTF8, decode_text

SIZE_MAX_BYTES = 16 * 2**20
ROWS_MAX = 200_000
COLUMNS_MAX = 500
EXAMPLE = "write one time and one number of viewers in each line, such as 19:30,1200"
_SEPARATORS = "\t;|,"  # the comma is last, because it also occurs within numbers and dates
_SEPARATOR_LINE = re.compile(r'"?sep=(.)"?[,;\t]*\n', re.IGNORECASE)  # Grafana writes it for Excel
_SAMPLED_ROWS = 2000
_WORKBOOKS = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
_AS_TEXT = re.compile(r"""="(.*)"|'(.*?)'?""")  # how spreadsheets keep a cell from being converted


class Cell(NamedTuple):
    """The text of a cell, and its place for errors, such as ``ccv.csv:12``."""

    text: str
    place: str

    def error(self, problem: str, hint: str) -> ConfigError:
        """An error about this cell; `problem` follows its text."""
        return ConfigError(self.place, f"{self.text[:60]!r} {problem}", hint)


class Row(NamedTuple):
    """A line that is not empty."""

    texts: list[str]
    place: str

    def cell(self, column: int) -> Cell:
        """A cell, which is empty if the line ends before it."""
        return Cell(self.texts[column] if column < len(self.texts) else "", self.place)


def read_rows(path: Path, is_data: Callable[[Row], bool]) -> tuple[list[Row], str]:
    """The rows of a file, and its separator: the first one that gives mostly rows for which `is_data` holds.

    Raises:
        ConfigError: the file cannot be read, is too large, or is no table.
    """
    text, first_line, separators = _read_text(path), 1, _SEPARATORS
    if declared := _SEPARATOR_LINE.match(text):
        text, first_line, separators = text[declared.end() :], 2, declared[1]
    found = {
        one: sum(map(is_data, islice(_split(text, one, path.name, first_line), _SAMPLED_ROWS)))
        for one in separators
    }
    separator = next(one for one in separators if 2 * found[one] >= max(found.values()))
    rows = list(islice(_split(text, separator, path.name, first_line), ROWS_MAX + 1))
    if len(rows) > ROWS_MAX:
        raise ConfigError(path.name, f"has more than {ROWS_MAX:,} lines", "export it with a longer interval")
    return rows, separator


def _read_text(path: Path) -> str:
    try:
        with path.open("rb") as file:
            raw = file.read(SIZE_MAX_BYTES + 1)
    except OSError as error:
        raise ConfigError(str(path), f"cannot be read: {error.strerror}", "name a readable file") from None
    if len(raw) > SIZE_MAX_BYTES:
        problem = f"is larger than {SIZE_MAX_BYTES // 2**20} MiB"
        raise ConfigError(path.name, problem, "export fewer series, or with a longer interval")
    if raw.startswith(_WORKBOOKS):
        raise ConfigError(path.name, "is a workbook or an archive", "save the sheet as CSV")
    try:
        text = decode_text(raw)
    except UnicodeDecodeError:
        raise ConfigError(path.name, "is not UTF-8 text", SAVE_AS_UTF8) from None
    if "\0" in text:
        raise ConfigError(path.name, "is not UTF-8 text", SAVE_AS_UTF8)
    return without_invisible(text).replace("\x1a", "")  # `copy` ends a file with Ctrl-Z


def _split(text: str, separator: str, name: str, first_line: int) -> Iterator[Row]:
    if separator in '" ':
        raise ConfigError(f"{name}:1", f"{separator!r} cannot separate columns", "use commas or tabs")
    for place, fields in read_csv(io.StringIO(text), separator, lambda index: f"{name}:{first_line + index}"):
        if len(fields) > COLUMNS_MAX:
            raise ConfigError(place, f"has more than {COLUMNS_MAX} columns", EXAMPLE)
        texts = [_clean(one) for one in fields]
        while texts and not texts[-1]:
            texts.pop()
        if texts:
            yield Row(texts, place)


def _clean(field: str) -> str:
    text = " ".join(field.split())  # also no-break spaces
    wrapped = _AS_TEXT.fullmatch(text)
    return (wrapped[1] or wrapped[2] or "") if wrapped else text
