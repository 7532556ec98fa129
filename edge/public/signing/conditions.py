"""The scope of a token that is no JWT: conditions for the parts of a URI."""

import fnmatch
import functools
import re
import string
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple
from urllib.parse import quote

from edge.public.signing.container import Container, readings

_URI = re.compile(r"(\w+)://((.*?)(?::(\d+))?)(/[^?]*)\??(.*)", re.DOTALL)


class UriPart(Enum):
    """Of a URI. Up to `EXTENSION`, the numbers are those of CTA-5007."""

    SCHEME = 0
    HOST = 1
    PORT = 2
    PATH = 3
    QUERY = 4
    PARENT_PATH = 5  # before the last slash
    FILENAME = 6
    STEM = 7
    EXTENSION = 8  # from the last dot on
    HOST_AND_PORT = "host and port"


_OF_SERVER = (UriPart.SCHEME, UriPart.HOST, UriPart.PORT, UriPart.HOST_AND_PORT)


class Condition(NamedTuple):
    """The texts that one part may be."""

    part: UriPart
    texts: Container

    def covers(self, folder: dict[UriPart, str]) -> bool:
        """Whether it holds for all URIs in and below a folder."""
        text = folder[self.part]
        if self.part in _OF_SERVER:
            return self.texts.matches(text)
        return self.texts.has_open_end and self.texts.matches(text)


@dataclass(frozen=True, slots=True)
class Conditions:
    """Has the URIs that meet all conditions of one alternative. Its methods are those of `Container`."""

    alternatives: tuple[tuple[Condition, ...], ...]
    authority: str = ""

    def allows(self, uri: str, query: str = "") -> bool:
        """Whether it contains a URI with a query, however the origin reads its path."""
        return all(
            parts
            and any(
                all(texts.matches(parts[part]) for part, texts in alternative)
                for alternative in self.alternatives
            )
            for parts in (_split(f"{reading}?{query}") for reading in readings(uri))
        )

    def covers(self, folder: str) -> bool:
        """Whether it contains all URIs that start with `folder`; false if that is not certain."""
        return all(
            parts
            and any(
                all(condition.covers(parts) for condition in alternative) for alternative in self.alternatives
            )
            for parts in map(_split, readings(folder))
        )


def wildcards(pattern: str) -> Container:
    """The texts of a pattern in which * is any text, also with slashes, and ? is one character."""
    return globbed(quote(pattern, string.punctuation).replace("[", "[[]"))


@functools.lru_cache(maxsize=1024)
def globbed(pattern: str) -> Container:
    """The texts of a pattern of `fnmatch`, whose expressions do not backtrack."""
    if re.fullmatch(r"[^*?[]*\*", pattern):
        return Container(prefix=pattern[:-1])
    return Container(pattern=re.compile(fnmatch.translate(pattern)), is_open_ended=pattern.endswith("*"))


def _split(uri: str) -> dict[UriPart, str]:
    if not (found := _URI.fullmatch(uri)):
        return {}
    scheme, host_and_port, host, port, path, query = found.groups("")
    parent, _, name = path.rpartition("/")
    stem = name.rpartition(".")[0] or name
    port = port or ("443" if scheme == "https" else "80")
    texts = (scheme, host, port, path, query, parent, name, stem, name[len(stem) :], host_and_port)
    return dict(zip(UriPart, texts, strict=True))
