"""Reads `dns.records_file`, a zone file (RFC 1035, 5.1).

dnspython gets one entry at a time. With a whole file, it would skip records of other domains without an error, and
would not tell the line of a record.
"""

import re
from collections.abc import Iterator

import dns.exception
import dns.name
import dns.rrset
import dns.ttl
import dns.zonefile
from dns.rdatatype import RdataType
from dns.tokenizer import Tokenizer

from edge.model import ConfigError

DEFAULT_TTL_S = 60
_TYPES = (RdataType.TXT, RdataType.CNAME, RdataType.CAA)
_EXAMPLE = 'write e.g. @ CAA 0 issue "letsencrypt.org", and begin a comment with ;'
_TTL_OR_CLASS = r"(?:\d+|(?:\d+[smhdw])+|IN|CLASS1) "
# A first word that is followed by a whole record, and is no TTL or class, can only be a name.
_WITH_NAME = re.compile(
    rf"(?!{_TTL_OR_CLASS})\S+ (?:{_TTL_OR_CLASS})*(?:TXT|CNAME|CAA|TYPE\d+) ", re.IGNORECASE
)


def read_zone_file(text: str, apex: dns.name.Name, file: str) -> Iterator[tuple[str, dns.rrset.RRset]]:
    """Each record of the domain `apex`, with the file and line at which it begins.

    Raises:
        ConfigError: an entry is invalid or not supported.
    """
    lines = text.split("\n")
    tokens = Tokenizer("\n".join("" if line.startswith("#") else line for line in map(str.strip, lines)))
    name = apex
    origin = apex
    ttl_s = DEFAULT_TTL_S
    margin = None  # the indentation of the whole file, as in a script or in YAML
    while not tokens.eof:
        where = f"{file}:{tokens.line_number}"
        line = lines[tokens.line_number - 1]
        try:
            if not (words := _read_words(tokens)):
                continue
            if not (entry := " ".join(words)).isascii():
                hint = 'use plain spaces and quotes ("), and xn-- names'
                raise ConfigError(where, "has a character that is not ASCII", hint)
            if words[0].upper() == "$TTL" and len(words) == 2:
                ttl_s = dns.ttl.from_text(words[1])
            elif words[0].upper() == "$ORIGIN" and len(words) == 2:
                origin = _read_name(words[1], origin, apex, where)
            elif entry.startswith("$"):
                hint = "write each record in this file; only `$TTL 300` and `$ORIGIN name.` are supported"
                raise ConfigError(where, f"has the directive {entry}", hint)
            else:
                indent = len(line) - len(line.lstrip())
                has_name = bool(_WITH_NAME.match(entry))
                if margin is None:
                    margin = indent if has_name else 0
                if has_name or indent <= margin:
                    name = _read_name(words.pop(0), origin, apex, where)
                yield where, _read_record(name, words, origin, ttl_s, where)
        except (dns.exception.DNSException, ValueError) as error:
            reason = re.sub(r"^<input>:\d+: ", "", str(error))
            raise ConfigError(where, f"is not a record ({reason})", _EXAMPLE) from None


def _read_words(tokens: Tokenizer) -> list[str]:
    """The words of the next entry, without comments and parentheses."""
    words: list[str] = []
    while not (token := tokens.get()).is_eol_or_eof():
        if token.is_quoted_string():
            words.append(f'"{token.value}"')
        elif not _begins_comment(token.value, words):
            words.append(token.value)
        elif tokens.ungotten_char not in ("\n", ""):
            tokens.ungotten_char = ";"  # dnspython then skips the rest of the line
    return words


def _begins_comment(word: str, before: list[str]) -> bool:
    """Whether a word begins a comment with `#`. In a text without quotes, `#tag` is part of the text."""
    if not word.startswith("#"):
        return False
    if "TXT" in map(str.upper, before) and not before[-1].startswith('"'):
        return not word.strip("#") and before[-1].upper() != "TXT"
    return True


def _read_name(word: str, origin: dns.name.Name, apex: dns.name.Name, where: str) -> dns.name.Name:
    name = Tokenizer(word).get_name(origin)
    if word.startswith("*"):
        raise ConfigError(where, "has a wildcard", "write a record for each name")
    if not name.is_subdomain(apex):
        raise ConfigError(where, f"has no name in {apex}", "leave out the domain and the dot after the name")
    if dns.name.from_text(word).is_subdomain(apex) and not word.endswith("."):
        raise ConfigError(where, f"is read as {name}", "end a full name with a dot")
    return name


def _read_record(
    name: dns.name.Name, words: list[str], origin: dns.name.Name, ttl_s: int, where: str
) -> dns.rrset.RRset:
    if not words:
        raise ConfigError(where, "has only a name", _EXAMPLE)
    (rrset,) = dns.zonefile.read_rrsets(" ".join(words), name, rdclass=None, default_ttl=ttl_s, origin=origin)
    if rrset.rdtype not in _TYPES:
        raise ConfigError(where, f"has the type {RdataType.to_text(rrset.rdtype)}", "use TXT, CNAME or CAA")
    if rrset.rdtype is RdataType.CNAME and "." in words[-1] and not words[-1].endswith("."):
        raise ConfigError(where, f"leads to {rrset[0]}", "end a full name with a dot")
    return rrset
