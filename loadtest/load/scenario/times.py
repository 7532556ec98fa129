"""Reads a column of times: times of day, dates with times, Unix times, or numbers of seconds or minutes."""

import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from itertools import accumulate, pairwise
from typing import NamedTuple

from edge.demo.match.events import DAY_S
from loadtest.load.scenario.cells import Cell
from loadtest.load.scenario.numbers import has_suffix, is_number, read_numbers

_UNITS_S = {
    **dict.fromkeys(("ms", "millis", "millisecond", "milliseconds"), 0.001),
    **dict.fromkeys(("s", "sec", "secs", "second", "seconds", "sekunde", "sekunden"), 1.0),
    **dict.fromkeys(("m", "min", "mins", "minute", "minutes", "minuten", "minuto", "minutos"), 60.0),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours", "stunde", "stunden"), 3600.0),
}
_TIME_WORDS = ("time", "timestamp", "datetime", "date", "t", "ts", "at", "epoch", "unix", "elapsed", "offset")
_CLOCK = re.compile(
    r"(?:(?P<date>[^:;|]{3,40}?)(?:[ T_]|, ?| at ))??"
    r"(?P<hour>\d{1,2})(?::(?P<minute>[0-5]\d)(?::(?P<second>[0-5]\d(?:[.,]\d{1,9})?))?|(?= ?[AP]\.?M))"
    r"(?: ?(?P<half>[AP])\.? ?M\b\.?)? ?(?P<zone>[A-Z]{0,5} ?(?:[+-]\d{1,2}(?::?\d\d)?)?)(?: \([A-Z ]+\))?",
    re.ASCII | re.IGNORECASE,
)
_DATE = re.compile(r"\d{1,4}([-/.])(?:\d{1,2}|[A-Za-z]{3,9})\1\d{1,4}", re.ASCII)
_DURATION = re.compile(r"(\d[\d.,]{0,20}) ?([a-z]+)", re.ASCII)
_OFFSET = re.compile(r"(?:Z|UTC|GMT)? ?(?:([+-])(\d{1,2}?):?(\d\d)?)?")
_WEEKDAY = re.compile(r"^(mon|tue|wed|thu|fri|sat|sun)[a-z]*", re.IGNORECASE)
_DATE_FORMATS = [
    order.replace("%m", month).replace("%Y", year)
    for order in ("%Y %m %d", "%d %m %Y", "%m %d %Y", "%d %m", "%m %d")
    for month in ("%m", "%b", "%B")
    for year in ("%Y", "%y")
]
_UNIX_MIN_S, _UNIX_MAX_S = 1e9, 1e10  # the years 2001 to 2286
_ISO = "write times such as 2026-12-26 19:30:00"
_NAME_UNIT = "write times such as 19:30:00, or name the unit in the header: seconds or minutes"


class _Clock(NamedTuple):
    date: str
    second: float  # of the day
    zone: str


def is_time(text: str) -> bool:
    """Whether a text is a time of day, a date, both, or a number with a unit of time."""
    return bool(_CLOCK.fullmatch(text) or is_date(text) or _duration(text))


def is_date(text: str) -> bool:
    """Whether a text is a date without a time."""
    return bool(_DATE.fullmatch(text))


def names_time(header: str) -> bool:
    """Whether a header is that of a column of times."""
    words = _words(header)
    return bool(words) and (words[0] in _TIME_WORDS or words[0] in _UNITS_S or words[-1] in _TIME_WORDS[:3])


def read_times(cells: Sequence[Cell], header: str, separator: str) -> list[float]:
    """Seconds since the earliest cell; the cells are in order of time or in reverse.

    Raises:
        ConfigError: a cell is no time, can be read in two ways, or is out of order; or they span more than a day.
    """
    if _duration(cells[0].text) or not is_time(cells[0].text):
        times = _read_amounts(cells, header, separator)
    else:
        clocks = [_read_clock(cell, header) for cell in cells]
        for cell, clock in zip(cells, clocks, strict=True):
            if (bool(clock.date), bool(clock.zone)) != (bool(clocks[0].date), bool(clocks[0].zone)):
                raise cell.error(f"is not written like {cells[0].text!r}", "write all times in the same way")
        seconds = _in_one_zone(cells, clocks)
        times = _add_dates(cells, clocks, seconds) if clocks[0].date else _pass_midnight(seconds)
    _check_order(cells, times)
    start = min(times)
    return [round(one - start, 3) for one in times]


def _check_order(cells: Sequence[Cell], times: Sequence[float]) -> None:
    steps = [after - before for before, after in pairwise(times)]
    direction = 1 if sum(step > 0 for step in steps) >= sum(step < 0 for step in steps) else -1
    for (above, cell), step, at_s in zip(pairwise(cells), steps, times[1:], strict=True):
        if step * direction < 0:
            hint = "sort the lines by time, and write times with 24 hours, or with AM and PM"
            raise cell.error(f"is out of order after {above.text!r}", hint)
        if abs(at_s - times[0]) > DAY_S:
            raise cell.error(
                f"is more than a day from {cells[0].text!r}", "export only the hours of the event"
            )


def _words(header: str) -> list[str]:
    return re.findall(r"[a-z]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", header).lower())


def _unit_s(header: str) -> float | None:
    return next((_UNITS_S[word] for word in _words(header) if word in _UNITS_S), None)


def _duration(text: str) -> tuple[str, float] | None:
    """Number and unit of a text such as "5 min"."""
    match = _DURATION.fullmatch(text)
    return (match[1], _UNITS_S[match[2]]) if match and match[2] in _UNITS_S else None


def _read_amounts(cells: Sequence[Cell], header: str, separator: str) -> list[float]:
    """Seconds of cells that are numbers, with a unit of their own or that of the header."""
    durations = [_duration(cell.text) for cell in cells]
    bare = [cell._replace(text=one[0]) if one else cell for cell, one in zip(cells, durations, strict=True)]
    for cell, number, duration in zip(cells, bare, durations, strict=True):
        if not is_number(number.text) or has_suffix(number.text):
            raise cell.error("is not a time like those of the other lines", _NAME_UNIT)
        if bool(duration) != bool(durations[0]):
            raise cell.error(f"is not written like {cells[0].text!r}", "write all times in the same way")
    values = read_numbers(bare, "a time", separator)
    if durations[0]:
        return [value * one[1] for value, one in zip(values, durations, strict=True) if one]
    for per_s in (1, 1e3, 1e6, 1e9):
        if _UNIX_MIN_S <= values[0] / per_s < _UNIX_MAX_S:
            return [value / per_s for value in values]
    if unit_s := _unit_s(header):
        return [value * unit_s for value in values]
    for cell, value in zip(cells, values, strict=True):
        if not value.is_integer():  # 19.30, or the days that a spreadsheet stores
            raise cell.error("may be seconds, a time of day, or days", _NAME_UNIT)
    if all(re.fullmatch(r"([01]\d|2[0-3])[0-5]\d([0-5]\d)?", cell.text) for cell in cells):
        raise cells[0].error("may be seconds or a time of day", _NAME_UNIT)
    if header and not names_time(header):  # such as "over" or "day"
        raise cells[0].error(f"has no known unit in the column {header!r}", _NAME_UNIT)
    return values


def _read_clock(cell: Cell, header: str) -> _Clock:
    if is_date(cell.text):  # spreadsheets leave out 00:00
        return _Clock(cell.text, 0.0, "")
    match = _CLOCK.fullmatch(cell.text)
    if not match:
        raise cell.error("is not a time like those above", "write times such as 19:30 or 2026-12-26 19:30:00")
    hour, minute = int(match["hour"]), int(match["minute"] or 0)
    if not (match["second"] or match["half"] or match["date"]):
        if re.search(r"(?<![h:])\bmm?:ss|min:sec", header.lower()):
            return _Clock("", 60.0 * hour + minute, "")
        is_duration = _unit_s(header) in (1, 60) or {"elapsed", "offset", "duration"} & set(_words(header))
        if hour > 24 or (is_duration and "h:mm" not in header.lower()):
            hint = "write hours, minutes and seconds, such as 0:45:00, or put mm:ss or hh:mm in the header"
            raise cell.error("may be hours and minutes, or minutes and seconds", hint)
    if match["half"]:
        if hour > 12:
            raise cell.error("has more than 12 hours", "write 7:30 PM or 19:30")
        hour = hour % 12 + (12 if match["half"].upper() == "P" else 0)
    second = 3600 * hour + 60 * minute + float((match["second"] or "0").replace(",", "."))
    return _Clock(match["date"] or "", second, match["zone"].upper())


def _in_one_zone(cells: Sequence[Cell], clocks: Sequence[_Clock]) -> list[float]:
    """Seconds of the day; in UTC if the zone changes, as it does with daylight saving time."""
    if all(one.zone == clocks[0].zone for one in clocks):
        return [one.second for one in clocks]
    seconds = []
    for cell, clock in zip(cells, clocks, strict=True):
        match = _OFFSET.fullmatch(clock.zone)
        if not match:
            raise cell.error(
                "has another zone than other lines", "write all in UTC, or offsets such as +05:30"
            )
        offset_s = 3600 * int(match[2] or 0) + 60 * int(match[3] or 0)
        seconds.append(clock.second + (offset_s if match[1] == "-" else -offset_s))
    return seconds


def _pass_midnight(seconds: Sequence[float]) -> list[float]:
    """Times without dates: each is the nearest to the one above, which may be on another day."""
    half_s = DAY_S / 2
    steps = [(after - before + half_s) % DAY_S - half_s for before, after in pairwise(seconds)]
    return list(accumulate(steps, initial=0.0))


def _add_dates(cells: Sequence[Cell], clocks: Sequence[_Clock], seconds: Sequence[float]) -> list[float]:
    """Times with dates. Of day/month and month/day, only one puts two dates next to each other."""
    dates = dict(zip((one.date for one in clocks), cells, strict=True))
    if len(dates) == 1:
        return list(seconds)
    first_dates = list(dates)[:4]  # a third day is too much in any reading
    readings = [days for one in _DATE_FORMATS if (days := _days(first_dates, one))]
    if not readings:
        unread = [one for one in first_dates if not any(_days([one], each) for each in _DATE_FORMATS)]
        raise dates[(unread or first_dates)[-1]].error("has no date like those of the other lines", _ISO)
    span = min(max(one) - min(one) for one in readings)
    nearest = [[day - one[0] for day in one] for one in readings if max(one) - min(one) == span]
    if span <= 1 and any(one != nearest[0] for one in nearest):
        raise dates[first_dates[1]].error("may be day/month or month/day", _ISO)
    day_of = dict(zip(first_dates, nearest[0], strict=True))
    return [DAY_S * day_of.get(one.date, span + 2) + at_s for one, at_s in zip(clocks, seconds, strict=True)]


def _days(dates: Sequence[str], date_format: str) -> list[int]:
    """Numbers of the days, or none if a date has another format."""
    texts = [" ".join(re.findall(r"\d+|[A-Za-z]{3,}", _WEEKDAY.sub("", one))) for one in dates]
    if "%y" not in date_format.lower():
        texts, date_format = [f"{one} 2001" for one in texts], f"{date_format} %Y"
    with suppress(ValueError):
        return [datetime.strptime(one, date_format).replace(tzinfo=UTC).toordinal() for one in texts]
    return []
