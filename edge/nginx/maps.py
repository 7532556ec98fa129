"""Writes maps, by which nginx computes a variable from others."""

from collections.abc import Iterator, Mapping

_RESERVED = frozenset({"default", "hostnames", "include", "volatile"})  # nginx's own words in maps


def map_lines(
    source: str, target: str, default: str, values: Mapping[str, str], option: str = ""
) -> Iterator[str]:
    """One map. A key of `values` that begins with ~ is a regular expression."""
    yield f"map {source} {target} {{"
    if option:
        yield f"    {option}"
    yield f'    default "{default}";'
    for value, result in values.items():
        escaped = rf"\{value}" if value in _RESERVED else value
        yield f'    "{escaped}" "{result}";'
    yield "}"
