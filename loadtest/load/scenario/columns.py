"""Finds the header, the column of times and the series among the rows of a table."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from edge.model import ConfigError
from loadtest.load.scenario.cells import EXAMPLE, Cell, Row
from loadtest.load.scenario.numbers import is_missing, is_number
from loadtest.load.scenario.times import is_date, is_time, names_time

_SUMMARY = re.compile(r"(grand )?(totals?|sum|summe|gesamt|average|avg|mean|max|min|peak):?", re.IGNORECASE)
_VIEWERS = re.compile(r"viewer|concurren|\bcc[uv]\b|audience|users|sessions|zuschauer", re.IGNORECASE)
_ROW_NUMBERS = ("", "#", "no", "no.", "nr", "id", "index", "row", "unnamed: 0")


@dataclass(frozen=True, slots=True)
class Columns:
    """The times of a table, and for each series one cell for each time."""

    time_header: str
    times: list[Cell]
    series: dict[str, list[Cell]]


def is_data(row: Row) -> bool:
    """Whether a row has a time and a value, as far as its cells alone tell."""
    return sum(map(_is_value, row.texts)) >= 2


def names_viewers(header: str) -> bool:
    """Whether a header is that of a number of viewers."""
    return bool(_VIEWERS.search(header))


def find_columns(rows: Sequence[Row], name: str, separator: str) -> Columns:
    """The columns of the file `name`, without titles, comments and totals; raises ConfigError if it has none."""
    header, body = _split_header(rows, name)
    width = max(len(row.texts) for row in body)
    names = [header.cell(column).text.lstrip("# ") if header else "" for column in range(width)]
    if header and separator == ",":
        for row in body:
            if len(row.texts) > len(header.texts) and any(map(is_number, row.texts[len(header.texts) :])):
                problem = f"has {len(row.texts)} columns, but the header has {len(header.texts)}"
                raise ConfigError(row.place, problem, 'write 1200 or "1,200", not 1,200')
    used = [column for column in range(width) if any(not is_missing(row.cell(column).text) for row in body)]
    if header and len(used) > 2 and names[used[0]].lower() in _ROW_NUMBERS and _counts_rows(body, used[0]):
        del used[0]
    time_columns = _time_columns(body, names, used)
    times = [Cell(" ".join(row.cell(one).text for one in time_columns).strip(), row.place) for row in body]
    series, labels = {}, []
    for column in (one for one in used if one not in time_columns):
        cells = [row.cell(column) for row in body]
        if names_viewers(names[column]) or any(is_number(cell.text) for cell in cells):
            is_unique = names[column] and names.count(names[column]) == 1
            series[names[column] if is_unique else f"{names[column] or 'column'}-{column + 1}"] = cells
        else:
            labels.append(cells)
    if not series:
        raise ConfigError(body[0].place, "has no number of viewers", EXAMPLE)
    columns = Columns(names[time_columns[-1]], times, series)
    return _series_from_labels(columns, labels[0]) if len(series) == len(labels) == 1 else columns


def _is_value(text: str) -> bool:
    return is_number(text) or is_time(text)


def _is_header(row: Row) -> bool:
    return len(row.texts) > 1 and any(names_time(text) and not _is_value(text) for text in row.texts)


def _split_header(rows: Sequence[Row], name: str) -> tuple[Row | None, list[Row]]:
    rows = [row for row in rows if not row.texts[0].startswith("#") or _is_header(row)]
    first = next((index for index, row in enumerate(rows) if is_data(row) and not _is_header(row)), None)
    if first is None:
        raise ConfigError(rows[-1].place if rows else name, "has no time with a number of viewers", EXAMPLE)
    while first and not _is_header(rows[first - 1]) and any(map(_is_value, rows[first - 1].texts)):
        first -= 1  # a line with an empty or a mistyped cell
    header = rows[first - 1] if first and len(rows[first - 1].texts) > 1 else None
    body = [row for row in rows[first:] if not header or row.texts != header.texts]
    while len(body) > 1 and _is_footer(body[-1]):
        body.pop()
    return header, body


def _is_footer(row: Row) -> bool:
    is_remark = len(row.texts) == 1 and row.texts[0][0].isalpha()
    return is_remark or (any(map(_SUMMARY.fullmatch, row.texts)) and not is_data(row))


def _counts_rows(body: Sequence[Row], column: int) -> bool:
    texts = [row.cell(column).text for row in body]
    return any(texts == [str(start + number) for number in range(len(body))] for start in (0, 1))


def _time_columns(body: Sequence[Row], names: Sequence[str], used: Sequence[int]) -> list[int]:
    """The column of times, or that of dates and that of times."""
    sample = next((row for row in body if is_data(row)), body[0])
    written = [one for one in used if is_time(sample.cell(one).text)]
    dates = [one for one in written if all(is_date(row.cell(one).text) for row in body)]
    clocks = [one for one in written if one not in dates]
    if clocks:
        is_bare = re.match(r"\d\d?:", sample.cell(clocks[0]).text)
        return [*dates[:1], clocks[0]] if is_bare else clocks[:1]
    others = [one for one in used if one not in dates and not names_viewers(names[one])]
    named = [one for one in others if names_time(names[one])]
    return (named or dates or others or list(used))[:1]


def _series_from_labels(columns: Columns, labels: Sequence[Cell]) -> Columns:
    """If there is a line for each time and series, such as ``19:30,mumbai,1200``, one series for each label."""
    pairs = Counter((time.text, label.text) for time, label in zip(columns.times, labels, strict=True))
    times = {time.text: time for time in columns.times}
    names = dict.fromkeys(label.text for label in labels)
    if len(times) == len(labels) or len(pairs) < len(labels) or len(times) * len(names) > 10 * len(labels):
        return columns
    (values,) = columns.series.values()
    found = dict(zip(pairs, values, strict=True))
    series = {
        name: [found.get((text, name), Cell("", time.place)) for text, time in times.items()]
        for name in names
    }
    return Columns(columns.time_header, list(times.values()), series)
