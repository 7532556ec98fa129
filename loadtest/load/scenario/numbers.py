"""Reads a column of numbers as people and programs format them: 1,200.5 or 1.200,5 or 1 200 or 1.2 K."""

import re
from collections.abc import Sequence

from loadtest.load.scenario.cells import Cell

_FACTORS = {
    **dict.fromkeys(("k", "thousand", "thousands", "tsd", "000", "000s", "1000", "1000s"), 1e3),
    **dict.fromkeys(("lakh", "lakhs"), 1e5),
    **dict.fromkeys(("m", "mn", "mil", "mio", "million", "millions"), 1e6),
    **dict.fromkeys(("cr", "crore", "crores"), 1e7),
    **dict.fromkeys(("b", "bn", "bil", "billion", "billions"), 1e9),
}
_MISSING = ("", "-", "–", "—", "null", "nan", "none", "n/a", "#n/a", "na", "undefined", "no data", "\\n")
_NUMBER = re.compile(
    r"\+?(?P<digits>[\d.,][\d.,'\u2019_ ]{0,40}?)(?P<exponent>[eE][+-]?\d{1,2})?"
    r" ?(?P<suffix>[A-Za-z]*?)(?: ?(?:viewers|users|sessions))?",
    re.ASCII,
)
# By decimal mark. Groups of two digits are the Indian way: 12,34,567.
_FORMS = {
    mark: re.compile(
        rf"(\d*|[1-9]\d{{0,2}}(?:(?:{group}\d{{3}})*|(?:{group}\d\d)+){group}\d{{3}})(?:[{mark}](\d*))?"
    )
    for mark, group in ((".", "[,'\u2019_ ]"), (",", "[.'\u2019_ ]"))
}
_WHOLE = "write numbers without thousands separators and decimals, such as 1200"


def is_missing(text: str) -> bool:
    """Whether a cell says that there is no value."""
    return text.lower() in _MISSING


def is_number(text: str) -> bool:
    """Whether a text is a number with either decimal mark."""
    return any(_value(text, mark) is not None for mark in _FORMS)


def has_suffix(text: str) -> bool:
    """Whether a number ends in a factor such as K."""
    match = _NUMBER.fullmatch(text)
    return bool(match and match["suffix"])


def factor_in(header: str) -> float:
    """The factor that a header names, such as "viewers (millions)"; 1 if it names none."""
    lower = header.lower()
    words = re.findall(r"[a-z]{4,}|(?<![a-z])(?:mio|mn|tsd)(?![a-z])", lower)
    words += re.findall(r"(?:[(\[]|\bin |\bx ?|viewers[_ ])['x ]*([a-z0-9]+)[.)\]]*$", lower.replace(",", ""))
    return next((_FACTORS[word] for word in words if word in _FACTORS), 1.0)


def read_numbers(cells: Sequence[Cell], what: str, separator: str) -> list[float]:
    """The values of cells that all have the same decimal mark, in a file whose columns `separator` divides.

    Raises:
        ConfigError: a cell is not `what`, or it is not certain which mark is the decimal one.
    """
    readings: dict[str, list[float]] = {mark: [] for mark in _FORMS}
    for cell in cells:
        for mark in list(readings):
            value = _value(cell.text, mark)
            if value is None:
                del readings[mark]
            else:
                readings[mark].append(value)
        if not readings and is_number(cell.text):
            raise cell.error("has another decimal mark than the lines above", _WHOLE)
        if not readings:
            raise cell.error(f"is not {what}", "write a number that is not negative, such as 1200")
    if len(readings) == 1 or readings["."] == readings[","]:
        return next(iter(readings.values()))
    return _choose_reading(cells, readings["."], readings[","], separator)


def _choose_reading(
    cells: Sequence[Cell], with_point: list[float], with_comma: list[float], separator: str
) -> list[float]:
    """Decide for a column in which every mark is followed by three digits, such as 1,200 or 1.200."""
    rows = list(zip(cells, with_point, with_comma, strict=True))
    unclear = [(cell, min(values), max(values)) for cell, *values in rows if values[0] != values[1]]
    first, small, large = unclear[0]
    is_comma = "," in first.text
    if any(("," in cell.text) != is_comma for cell, _, _ in unclear):
        raise first.error("has another mark than a line below", _WHOLE)
    if is_comma and separator == ",":  # programs that write decimal commas separate columns otherwise
        return with_point
    plain = max((point for _, point, comma in rows if point == comma), default=0.0)
    if 0 < plain < 1000:
        # A program that writes 900 without decimals would not write 1.200 with a zero at the end.
        ends_in_zero = any(cell.text.endswith("0") for cell, _, _ in unclear)
        if ends_in_zero or plain > 10 * max(value for _, value, _ in unclear):
            return with_point if is_comma else with_comma
    raise first.error(f"may mean {large:.0f} or {small:g}", _WHOLE)


def _value(text: str, mark: str) -> float | None:
    """The value if `mark` is the decimal mark, or None if the text is no number then."""
    if text.isascii() and text.isdigit() and len(text) < 40:
        return float(text)
    match = _NUMBER.fullmatch(text)
    form = _FORMS[mark].fullmatch(match["digits"]) if match else None
    if not match or not form or not (form[1] or form[2]):
        return None
    suffix = match["suffix"]
    if suffix and (suffix == "m" or suffix.lower() not in _FACTORS):  # m is a thousandth in Grafana
        return None
    if (suffix or match["exponent"]) and "." in form[1]:
        return None  # 1.234 K is 1234
    whole = re.sub(r"\D", "", form[1])
    value = float(f"{whole or 0}.{form[2] or 0}{match['exponent'] or ''}")
    return round(value * _FACTORS[suffix.lower()], 6) if suffix else value
