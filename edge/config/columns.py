"""Splits tables that people or spreadsheets have written into columns: places, lists and curves of viewers.

`read_csv` reads rows with a known separator. The other functions are for tables that are also written by hand, where
each line may have its own separator and a comment.
"""

import csv
import re
from collections.abc import Callable, Iterable, Iterator, Sequence

from edge.model import ConfigError

IN_QUOTES = r'"((?:[^"]|"")*)"'  # a value as CSV quotes it; `unquote` takes the group
_QUOTED = re.compile(rf"(?<![^\s,;|]){IN_QUOTES}")  # a quote begins only where a value does
_WORD = re.compile(rf"{IN_QUOTES}(?!\S)|(\S+)")
_SINGLE_TABS = re.compile(r"\S+(\t\S+)+")  # columns that are aligned by hand have several
_BY_HAND = re.compile(r"^ |\t | \t| $|#|^\S*\d ")  # the last: a blank after a prefix
_INVISIBLE = dict.fromkeys(map(ord, "\u200b\u200e\u200f\u2060\ufeff"))
_QUOTE_HINT = 'put a name with blanks, separators or # between two ", e.g. "Airtel #2"'


def read_csv(
    lines: Iterable[str], separator: str, position_of: Callable[[int], str]
) -> Iterator[tuple[str, list[str]]]:
    """The position and the values of each row. `position_of` gets the index of the row's first line.

    Raises:
        ConfigError: the lines are not CSV.
    """
    reader = csv.reader(lines, delimiter=separator, skipinitialspace=True)
    first = 0
    try:
        for values in reader:
            yield position_of(first), [value.strip() for value in values]
            first = reader.line_num
    except csv.Error as error:
        raise ConfigError(position_of(first), f"is not CSV: {error}", "close each quotation mark") from None


def unquote(inside: str) -> str:
    """The value that stands between the quotes of `IN_QUOTES`."""
    return inside.replace('""', '"').strip()


def without_invisible(text: str) -> str:
    """A text without the invisible characters that are copied along from web pages, or remain of joined files."""
    return text if text.isascii() else text.translate(_INVISIBLE)


def cut_comment(line: str) -> tuple[str, str]:
    """A line up to a `#` that is not in quotes, without invisible characters; and the rest, with the `#`."""
    line = without_invisible(line)
    start = _without_quoted(line).find("#")
    return (line, "") if start < 0 else (line[:start], line[start:])


def find_separator(content: str, preferred: str = "") -> str:
    """What separates the columns of a line: `preferred` if it has that. Empty: any blanks."""
    outside = _without_quoted(content)
    if preferred and preferred in outside:
        return preferred
    first = re.search("[,;]", outside) or re.search(r"\|", outside)
    return first[0] if first else ""


def has_single_tabs(content: str) -> bool:
    """Whether single tabs separate all words of a line."""
    return bool(_SINGLE_TABS.fullmatch(content.strip()))


def is_tab_separated(lines: Sequence[str]) -> bool:
    """Whether each tab in these lines ends a column, as from a spreadsheet, so that values may be empty or have blanks.

    Tabs that only align columns differ in number, or bring the second values of all lines to one position.
    """
    if len(lines) < 2 or len({line.count("\t") for line in lines}) > 1 or lines[0].count("\t") < 2:
        return False
    has_names = len(lines) > 2 and all(cell.strip().isalpha() for cell in lines[0].split("\t"))
    rows = lines[1:] if has_names else lines
    if (
        any(map(_BY_HAND.search, rows))
        or lines[0].startswith("\t")
        or not any(all(line.split("\t")) for line in lines)
    ):
        return False
    if not any(re.match(r"\S+\t\t+\S", line) for line in lines):
        return True
    starts = (re.match(r"\S*\s*", line.expandtabs()) for line in lines)
    return len({start.end() for start in starts if start}) > 1


def split_columns(content: str, separator: str, position: str) -> list[str]:
    """The values of a line without its comment.

    Raises:
        ConfigError: a quote is not closed; the error names `position`.
    """
    if '"' not in content:
        return [column.strip() for column in content.split(separator or None)]
    if re.search(r'(?<![^\s,;|])"', _without_quoted(content)) and content.count('"') % 2:
        raise ConfigError(position, 'has a " that is not closed', _QUOTE_HINT)
    if not separator:
        return [word or unquote(quoted) for quoted, word in _WORD.findall(content)]
    [(_, columns)] = read_csv([content], separator, lambda _: position)
    return columns


def check_comment(content: str, comment: str, separator: str, position: str) -> ConfigError | None:
    """A warning if the `#` of a comment may belong to a name.

    Raises:
        ConfigError: it does belong to one, because further columns follow.
    """
    if separator and re.match(rf"#[^\s#][^{separator}]*[{separator}](?! )", comment):
        hint = f"{_QUOTE_HINT}, or begin a comment with # and a blank"
        raise ConfigError(position, f"has a # in a column, which would make {comment!r} a comment", hint)
    if comment[1:2].isdigit() and (separator or not content[-1].isspace()):
        return ConfigError(position, f"{comment!r} is read as a comment", _QUOTE_HINT)
    return None


def _without_quoted(line: str) -> str:
    """The line with other characters in place of what is in quotes."""
    return _QUOTED.sub(lambda quoted: "_" * len(quoted[0]), line) if '"' in line else line
