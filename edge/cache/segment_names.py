"""What the names of segments have in common: a pattern with a number, a template of an MPD, or a folder."""

import re
from collections.abc import Callable, Container, Iterator, Mapping
from functools import lru_cache
from itertools import islice

from edge.http.keys import linked_target, path_of
from edge.playlists.dash import Mpd
from edge.playlists.representations import NUMBER

PATTERNS_MAX = 4096
_CACHED_LENGTH_MAX = 512
_NUMBERS_MAX = 8  # in a target
_DIGITS = re.compile(r"[0-9]+")
_NAME_MAX = 128  # characters; a longer name is not split
# The last number of a name, or the one before suffixes like those of seg-7-v1-a1.
_NUMBERED = re.compile(r"(.*?)([0-9]{1,18})([^0-9]*|(?:-[a-z][0-9]{1,2})+)")


def folder_above(path: str, folders: Container[str]) -> str | None:
    """The one of `folders` that a path is in or below. MPDs often have a subfolder for each bitrate."""
    while path and folders:
        if (path := folder_of(path)) in folders:
            return path
    return None


def folder_of(target: str) -> str:
    """The folder of a target, without the last slash."""
    return path_of(target).rpartition("/")[0]


def templates_of(target: str) -> Iterator[str]:
    """The templates that may lead to a target."""
    for number in islice(reversed(list(_DIGITS.finditer(target))), _NUMBERS_MAX):
        yield target[: number.start()] + NUMBER + target[number.end() :]


def media_names(target: str, mpd: Mpd) -> list[str]:
    """The keys for the media of an MPD in a table. Its folder stands only for media that it has no template of."""
    names = [path_of(linked_target(target, uri)) for uri in mpd.templates]
    return [*names, folder_of(target)] if mpd.has_other_media else names


def find_media[Value](path: str, table: Mapping[str, Value]) -> Value | None:
    """The entry for a path in a table whose keys are `media_names`."""
    if not table:
        return None
    for name in (path, *templates_of(path)):
        if name in table:
            return table[name]
    folder = folder_above(path, table)
    return None if folder is None else table[folder]


def following(target: str) -> tuple[str, ...]:
    """The target with the next number; nothing if it has no number."""
    before, digits, after = _find_number(target)
    return (f"{before}{int(digits) + 1:0{len(digits)}}{after}",) if digits else ()


def cached_split(size_max: int) -> Callable[[str], tuple[str, int]]:
    """`_split_number` with a cache of its own for this many targets. Long targets are not kept."""
    cached = lru_cache(size_max)(_split_number)
    return lambda target: (cached if len(target) <= _CACHED_LENGTH_MAX else _split_number)(target)


def _split_number(target: str) -> tuple[str, int]:
    """Pattern and number of a segment, e.g. /live/v240/#.m4s and 7; its path and 0 if it has no number."""
    before, digits, after = _find_number(target)
    if not digits:
        return path_of(target), 0
    return f"{before}#{after.partition('?')[0]}", int(digits)


split_number = cached_split(1024)  # small, because the main process has it too
split_listed = cached_split(2 * PATTERNS_MAX)  # each version of a playlist repeats most of its segments


def _find_number(target: str) -> tuple[str, str, str]:
    """What is before the number of a segment, the number, and the rest. It is in the name, else in the query."""
    path, mark, query = target.partition("?")
    folder, slash, name = path.rpartition("/")
    stem, dot, suffix = name.rpartition(".") if "." in name else (name, "", "")
    if len(stem) <= _NAME_MAX and (match := _NUMBERED.fullmatch(stem)):
        return folder + slash + match[1], match[2], match[3] + dot + suffix + mark + query
    if len(query) <= _NAME_MAX and (match := _NUMBERED.fullmatch(query)):
        return path + mark + match[1], match[2], match[3]
    return target, "", ""
