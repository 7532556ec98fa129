r"""The URI container of a token, its claim `cdniuc` (RFC 9246 §2.1.15): the URIs that the token is valid for.

    regex:https://video\.example\.com/live/.*     a POSIX extended regular expression for the whole URI
    hash:sha-256;DuAz…                            the digest of a single URI (RFC 6920 §5)

google-re2 would match in linear time, but it has no wheels for Alpine Linux. So expressions are translated for Python's
`re`, and refused if a URI could make it backtrack for more than some tens of milliseconds.
"""

import base64
import functools
import hashlib
import math
import re
from dataclasses import dataclass

URI_MAX = 2048  # characters; longer URIs match no expression
PATTERN_MAX = 1024
_REGEX = "regex:"
_HASH = "hash:sha-256;"
_BITS_MAX = 24
_UNBOUNDED_BITS = 11  # log2(URI_MAX)
_INTERVAL = re.compile(r"\{(\d{1,3})(,(\d{0,3}))?\}")
_CLASS = re.compile(r"\[(\^?)(\]?[^\[\]\\]*)\]")
_SPECIAL = frozenset("()|*+?{}^$[]")
_PLAIN = re.compile(r"[^()|*+?{}^$\[\].\\]|\\[^A-Za-z0-9]")
_ESCAPED = re.compile(r"\\(.)")
_ESCAPED_SLASH = re.compile("%2F|%5C", re.IGNORECASE)  # or a backslash
_PARAMETERS = (re.compile(";[^/]*"), "")
# What an origin may do, in this order. See also `edge.config.spellings`, which does all of it.
_LENIENT = (
    _PARAMETERS,
    (re.compile("%25(?=2F|3B|5C)", re.IGNORECASE), "%"),
    (_ESCAPED_SLASH, "/"),
    (re.compile("%3B", re.IGNORECASE), ";"),
    _PARAMETERS,
    (re.compile("(?<![:/])//+"), "/"),
)
_AUTHORITY = re.compile(r"https?://[^/]+(?=/)")


class ContainerError(ValueError):
    """The claim cannot be used; the message says why."""


@dataclass(frozen=True, slots=True)
class Container:
    """The URIs that a token is valid for. Exactly one of `prefix`, `pattern` and `digest` is set."""

    prefix: str | None = None
    pattern: re.Pattern[str] | None = None
    digest: str = ""
    is_open_ended: bool = False  # whether anything may follow a match of the pattern
    with_query: re.Pattern[str] | None = None  # the pattern for a URI, a line break and a query

    def allows(self, uri: str, query: str = "") -> bool:
        """Whether it contains a percent-encoded URI, alone or with a query, however the origin reads its path."""
        uris = readings(uri, self.pattern.pattern) if self.pattern else {uri}
        if all(map(self.matches, uris)):
            return True
        if query and self.with_query and len(uri) + len(query) < URI_MAX:
            return all(self.with_query.fullmatch(f"{reading}\n{query}") for reading in uris)
        return query != "" and self.matches(f"{uri}?{query}")

    def matches(self, uri: str) -> bool:
        """Whether it contains exactly this text."""
        if self.prefix is not None:
            return uri.startswith(self.prefix)
        if len(uri) > URI_MAX:
            return False
        if self.pattern:
            return self.pattern.fullmatch(uri) is not None
        return uri_digest(uri) == self.digest

    @property
    def authority(self) -> str:
        """Scheme and host of all its URIs; empty if they may differ, or are not known."""
        found = _AUTHORITY.match(self.prefix or "")
        return found[0] if found else ""

    def covers(self, folder: str) -> bool:
        """Whether it contains all URIs that start with `folder`; false if that is not certain."""
        return self.has_open_end and self.allows(folder)

    @property
    def has_open_end(self) -> bool:
        """Whether anything may follow a text that it contains."""
        return self.prefix is not None or self.is_open_ended


def readings(uri: str, pattern: str = "") -> set[str]:
    """A URI without query, as origins may read it. `/a%2F7.ts` must not match `/[^/]*`, nor `/7.ts;.jpg` `.*jpg`.

    Path parameters and double slashes stay if the signer's own `pattern` has some.
    """
    uris = {uri}
    for spelling, meaning in _LENIENT:
        if spelling is _ESCAPED_SLASH or not spelling.search(pattern):
            uris |= {spelling.sub(meaning, reading) for reading in uris}
    return uris


def uri_digest(uri: str) -> str:
    """SHA-256 of a URI, in base64url without padding."""
    return (
        base64.urlsafe_b64encode(hashlib.sha256(uri.encode(errors="surrogateescape")).digest())
        .decode()
        .rstrip("=")
    )


@functools.lru_cache(maxsize=1024)
def parse_container(text: str) -> Container:
    """Parse the claim.

    Raises:
        ContainerError: it is of another kind, or the expression is invalid or could take too long.
    """
    if text.startswith(_HASH):
        return Container(digest=text.removeprefix(_HASH).rstrip("="))
    if not text.startswith(_REGEX):
        raise ContainerError("must start with regex: or hash:sha-256;")
    expression = text.removeprefix(_REGEX)
    if len(expression) > PATTERN_MAX:
        raise ContainerError(f"has more than {PATTERN_MAX} characters")
    expression = expression.removeprefix("^")
    if expression.endswith("$") and not expression.endswith("\\$"):
        expression = expression[:-1]
    if expression.endswith(".*") and (prefix := _plain_text(expression[:-2])) is not None:
        return Container(prefix=prefix)
    translator = _Translator(expression)
    translated = translator.translate()
    try:
        return Container(
            pattern=re.compile(translated, re.ASCII),
            is_open_ended=translator.is_open_ended,
            with_query=translator.with_query(),
        )
    except re.error as error:
        raise ContainerError(f"is not a valid expression: {error}") from None


def claim_for_prefix(folder: str) -> str:
    """The claim for all URIs that start with `folder`."""
    return f"{_REGEX}{_escaped(folder)}.*"


def claim_for_uri(uri: str) -> str:
    """The claim for a single URI."""
    return _HASH + uri_digest(uri)


def _escaped(literal: str) -> str:
    return "".join(
        f"\\{character}" if character in _SPECIAL or character in ".\\" else character
        for character in literal
    )


def _plain_text(expression: str) -> str | None:
    """The text that an expression matches if it has no special characters, else None."""
    special = _PLAIN.sub("", expression)
    return None if special else _ESCAPED.sub(r"\1", expression)


class _Translator:
    """Translates a POSIX extended regular expression to Python's syntax.

    Python's engine backtracks, so it counts the alternatives to try, as a power of two, and refuses expressions that
    could take too long.
    """

    def __init__(self, source: str) -> None:
        self._source = source
        self._position = 0
        self._bits = 0.0  # log2 of the alternatives to try
        self._depth = 0  # open groups
        self._last = ""  # what a repetition would repeat: "character", "group", or "" for nothing
        self._excluded = ""  # the characters of the last class, if it is [^…]
        self._parts: list[str] = []
        self._has_branches = False  # whether there is a | outside of all groups

    @property
    def is_open_ended(self) -> bool:
        """Whether every match of the translated expression ends with `.*`."""
        return self._parts[-2:] == [".", "*"] and not self._has_branches

    def translate(self) -> str:
        """Translate the whole expression.

        Raises:
            ContainerError: it is invalid, unsupported, or could take too long.
        """
        while self._position < len(self._source):
            self._next()
        if self._depth:
            raise ContainerError("has an unclosed group")
        if self._bits > _BITS_MAX:
            raise ContainerError("could take too long: it has too many repetitions and alternatives")
        return "".join(self._parts)

    def with_query(self) -> re.Pattern[str]:
        """The translated expression, in which no wildcard matches the start of a query: `/7.ts?.jpg` is no picture."""
        parts = ["[?\n]" if part == r"\?" else part for part in self._parts]
        for at, part in enumerate(self._parts):
            if part.startswith("[^"):
                parts[at] = f"(?:(?!\n){part})"
            elif part.startswith("[") and "?" in part:
                parts[at] = f"(?:\n|{part})"
        # One such as `.*user=7` has only a wildcard before its field.
        needs_wildcard = "=" in parts and r"\?" not in self._parts
        return re.compile("".join(parts), re.ASCII | (re.DOTALL if needs_wildcard else 0))

    def _next(self) -> None:
        character = self._source[self._position]
        if character == "\\":
            self._escape()
        elif character == "[":
            self._class()
        elif character in "()|":
            self._group(character)
        elif character in "*+?{":
            self._repetition(character)
        elif character in "^$]}":
            raise ContainerError(f"has an unexpected {character}; write \\{character}")
        elif character == ".":
            self._add(".", "character")
        else:
            self._literal(character)

    def _literal(self, character: str, width: int = 1) -> None:
        self._add(re.escape(character), "character", width)

    def _escape(self) -> None:
        character = self._source[self._position + 1 : self._position + 2]
        if not character or character.isalnum():
            raise ContainerError(f"has \\{character}, which is not a POSIX expression")
        self._literal(character, 2)

    def _class(self) -> None:
        found = _CLASS.match(self._source, self._position)
        if not found or not found[2]:
            raise ContainerError("has an unsupported class in brackets; write e.g. [a-z0-9_]")
        inside = re.sub(r"([&~|^])", r"\\\1", found[2].replace("]", "\\]")).replace("--", "-\\-")
        self._add(f"[{found[1]}{inside}]", "character", len(found[0]))
        self._excluded = found[2] if found[1] else ""

    def _group(self, character: str) -> None:
        self._depth += {"(": 1, ")": -1, "|": 0}[character]
        following = self._source[self._position + 1 : self._position + 2]
        if self._depth < 0 or (character == "(" and following in ("?", "*", "+")):
            raise ContainerError(f"has an unexpected {character}")
        self._bits += character == "|"
        self._has_branches |= character == "|" and not self._depth
        translated = {"(": "(?:", ")": ")", "|": "|"}[character]
        self._add(translated, "group" if character == ")" else "")

    def _repetition(self, character: str) -> None:
        if not self._last:
            raise ContainerError(f"has {character} without anything to repeat")
        if self._last == "group" and character != "?":
            raise ContainerError(f"has {character} after a group; groups can be optional, but not repeated")
        text = character
        bits = 1.0
        if character == "{":
            found = _INTERVAL.match(self._source, self._position)
            if not found:
                raise ContainerError("has { without a count; write \\{")
            text = found[0]
            least = int(found[1])
            if found[2] is None:
                bits = 0.0
            else:
                bits = math.log2(max(1, int(found[3]) - least + 1)) if found[3] else _UNBOUNDED_BITS
        elif character in "*+":
            bits = _UNBOUNDED_BITS
        rest = self._source[self._position + len(text) :]
        is_last = not rest and self._parts[-1] == "."
        is_delimited = (
            bool(rest) and rest[0] in self._excluded and rest[0] != "-" and rest[1:2] not in tuple("*?{")
        )
        if not (is_last or is_delimited):  # else there is only one way to match
            self._bits += bits
        self._add(text, "", len(text))

    def _add(self, text: str, repeatable: str, width: int = 1) -> None:
        self._parts.append(text)
        self._position += width
        self._last = repeatable
        self._excluded = ""
