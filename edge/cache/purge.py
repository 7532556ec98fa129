"""Purges and what they match: paths, prefixes of paths, and surrogate keys (tags) that the origin gives its responses.

`matches` is the definition. The index of the store finds the same objects faster.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, NamedTuple

from edge.http.keys import BadTargetError, normal_path, normal_target, path_of, target_of
from edge.model import ConfigError

What = Literal["url", "prefix", "tag"]
Name = tuple[What, str]  # `what` and `value` of a purge

KINDS: tuple[What, ...] = ("url", "prefix", "tag")
TAGS_MAX = 64  # of one response
TAG_MAX_BYTES = 128
_TAG = re.compile(rf"[\x21-\x2b\x2d-\x7e]{{1,{TAG_MAX_BYTES}}}")  # printable ASCII without space and comma
_SEPARATORS = {"surrogate-key": None, "cache-tag": ","}  # between tags, by field; None: any white space
_EXCEPT = " except "  # no path contains a space
_SHOWN_CHARACTERS = 80  # of an invalid value in its error message


@dataclass(frozen=True, slots=True)
class Purge:
    """An order to remove stored responses, or to make them stale.

    Args:
        what: "url" matches a path with all its queries, or only one of them if `value` has a query. "prefix" matches
            every path that begins with `value`: /live/v2 matches /live/v240/7.m4s, so end a folder with a slash. It may
            leave out longer prefixes: `/ except /live/,/img/`. "tag" matches responses with this tag.
        value: a raw path or a tag. Tags are case-sensitive. Paths are normalised, so equal purges are equal values.
        soft: make responses stale instead of removing them.
        for_gap: it stands for purges that the node may have missed. Stale responses are served only if a fill fails.
        strict: not even then.

    Raises:
        ConfigError: naming `purge.what` or `purge.<what>`.
    """

    what: What
    value: str
    soft: bool = False
    for_gap: bool = False
    strict: bool = False

    def __post_init__(self) -> None:
        if self.what not in KINDS:
            raise ConfigError(
                "purge.what", f"{_shown(self.what)} is unknown", f"use one of {', '.join(KINDS)}"
            )
        field = f"purge.{self.what}"
        if self.what != "tag":
            object.__setattr__(self, "value", _normalise(field, self.value))
        elif not is_tag(self.value):
            hint = f"use 1 to {TAG_MAX_BYTES} printable ASCII characters without spaces and commas"
            raise ConfigError(field, f"{_shown(self.value)} is not a valid tag", hint)


class PurgeNames:
    """Finds the purges that may match a response, without comparing all of them."""

    def __init__(self) -> None:
        self._lengths: dict[int, None] = {}  # of prefixes
        self._left_out: dict[str, tuple[str, tuple[str, ...]]] = {}  # purges by prefix that leave out others

    def add(self, name: Name) -> None:
        """Let `matching` find a purge."""
        what, value = name
        if what == "prefix" and _EXCEPT in value:
            self._left_out[value] = split_prefix(value)
        elif what == "prefix":
            self._lengths[len(value)] = None

    def discard(self, name: Name) -> None:
        """A purge need no longer be found."""
        self._left_out.pop(name[1], None)

    def matching(self, key: str, tags: Iterable[str]) -> Iterator[Name]:
        """Purges that match a response. All added ones that do are among them."""
        yield "url", path_of(key)
        yield "url", target_of(key)
        for tag in tags:
            yield "tag", tag
        for length in self._lengths:
            yield "prefix", key[:length]
        for value, (prefix, left_out) in self._left_out.items():
            if key.startswith(prefix) and not key.startswith(left_out):
                yield "prefix", value


class Tags(NamedTuple):
    """The tags of a response."""

    valid: tuple[str, ...] = ()  # without duplicates
    ignored: int = 0  # how many are invalid or too many


def revalidate_all(strict: bool) -> Purge:
    """The purge that stands for any that a node may have missed."""
    return Purge("prefix", "/", soft=True, for_gap=True, strict=strict)


def is_tag(text: str) -> bool:
    """Whether a text can be a tag."""
    return _TAG.fullmatch(text) is not None


def join_prefix(prefix: str, left_out: Iterable[str]) -> str:
    """The value of a purge by prefix that leaves out longer prefixes."""
    return prefix + (_EXCEPT if (others := ",".join(left_out)) else "") + others


def split_prefix(value: str) -> tuple[str, tuple[str, ...]]:
    """The prefix in the value of a purge, and the longer prefixes that it leaves out."""
    prefix, _, others = value.partition(_EXCEPT)
    return prefix, tuple(others.split(",")) if others else ()


def matching_keys(purge: Purge, keys: Iterable[str]) -> list[str]:
    """The cache keys that a purge by URL or prefix matches, in their order."""
    if purge.what == "prefix":  # without a function call for each of up to 100,000 keys
        prefix, left_out = split_prefix(purge.value)
        matched = [key for key in keys if key.startswith(prefix)]
        return [key for key in matched if not key.startswith(left_out)] if left_out else matched
    if purge.what == "url":  # with its variants and slices
        return [key for key in keys if purge.value in (path_of(key), target_of(key))]
    return []


def matches(purge: Purge, key: str, tags: Iterable[str]) -> bool:
    """Whether a purge matches a response with this cache key and these tags."""
    return purge.value in tags if purge.what == "tag" else bool(matching_keys(purge, (key,)))


def parse_tags(headers: Mapping[str, str]) -> Tags:
    """The tags in all Surrogate-Key and Cache-Tag fields of a response, also repeated ones; at most `TAGS_MAX`."""
    valid: dict[str, None] = {}
    ignored = 0
    for tag in _split_fields(headers):
        if tag in valid:
            continue
        if len(valid) < TAGS_MAX and is_tag(tag):
            valid[tag] = None
        else:
            ignored += 1
    return Tags(tuple(valid), ignored)


def has_tags(headers: Mapping[str, str]) -> bool:
    """Whether a response has a field for tags. A 304 without one leaves the stored tags as they are."""
    return any(name.lower() in _SEPARATORS for name in headers)


def _split_fields(headers: Mapping[str, str]) -> Iterator[str]:
    for name, value in headers.items():
        lowered = name.lower()
        if lowered in _SEPARATORS:
            yield from filter(None, (part.strip() for part in value.split(_SEPARATORS[lowered])))


def _normalise(field: str, path: str) -> str:
    try:
        if field == "purge.url":
            return normal_target(path)
        prefix, left_out = split_prefix(path)
        return join_prefix(normal_path(prefix), map(normal_path, left_out))
    except BadTargetError as error:
        hint = "use an absolute path without host, e.g. /live/v240/7.m4s"
        raise ConfigError(field, f"{_shown(path)} is not a valid path: {error}", hint) from None


def _shown(value: str) -> str:
    return repr(value if len(value) <= _SHOWN_CHARACTERS else f"{value[:_SHOWN_CHARACTERS]}…")
