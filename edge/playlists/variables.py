"""Replaces variables in the URIs of HLS playlists (RFC 8216bis §4.3), so that it is known where these lead.

A media playlist may import variables, and the node that serves it may never have seen the multivariant playlist.
So that one passes their values on, in a field of each URI.
"""

import re
from collections.abc import Mapping
from urllib.parse import parse_qsl, quote, unquote

from edge.playlists.uris import Change, map_all_hls_uris

FIELD = "edge-vars"
_FIELD_MAX_BYTES = 1024
_ADDED_MAX_BYTES = 4 * 1024 * 1024
_PASSED = re.compile(rf"(?:^|&){FIELD}=([^&]*)")
_DEFINE = re.compile(rb"#EXT-X-DEFINE:([^\r\n]*)")
_ATTRIBUTE = re.compile(rb'(NAME|VALUE|IMPORT|QUERYPARAM)="([^"]*)"')
_REFERENCE = re.compile(rb"\{\$([\w-]+)\}")
_VALUE = re.compile(rb'(?<=VALUE=")[^"]+')
_REFERENCE_INSIDE = re.compile(rb'(?<![\n"])' + _REFERENCE.pattern)
_IN_URI = re.compile(r"[!$-z|~]*")  # cannot end a line or an attribute, or begin a tag or a reference


def passed_values(query: str) -> str:
    """The raw value of `FIELD` in a query."""
    return found[1] if FIELD in query and (found := _PASSED.search(query)) else ""


def values_in(playlist: bytes, object_query: str, passed: str) -> dict[str, str]:
    """The variables of a playlist whose values are known, from its query and from `passed_values`."""
    values = {}
    for line in _DEFINE.findall(playlist):
        match {name.decode(): value.decode("latin-1") for name, value in _ATTRIBUTE.findall(line)}:
            case {"NAME": name, "VALUE": value}:
                values[name] = value
            case {"IMPORT": name}:
                values |= _field(unquote(passed), name)
            case {"QUERYPARAM": name}:
                values |= _field(object_query, name)
    return {name: value for name, value in values.items() if _IN_URI.fullmatch(value)}


def with_values(playlist: bytes, values: Mapping[str, str]) -> bytes:
    """A playlist with these values in its URIs; unchanged if they would make it too long."""
    if not values or playlist.count(b"{$") * max(map(len, values.values())) > _ADDED_MAX_BYTES:
        return playlist
    by_name = {name.encode(): value.encode() for name, value in values.items()}
    return map_all_hls_uris(
        playlist, lambda uri: _REFERENCE.sub(lambda reference: by_name.get(reference[1], reference[0]), uri)
    )


def map_bases(playlist: bytes, change: Change) -> bytes:
    """A playlist in which `change` has replaced the values of the variables that it uses only to begin URIs."""
    if not _DEFINE.search(playlist):
        return playlist
    names = set(_REFERENCE.findall(playlist)).difference(_REFERENCE_INSIDE.findall(playlist))

    def changed(value: re.Match[bytes]) -> bytes:
        return change(value[0]) if value[0].endswith(b"/") else change(value[0] + b"/")[:-1]

    def define(tag: re.Match[bytes]) -> bytes:
        return (
            _VALUE.sub(changed, tag[0]) if dict(_ATTRIBUTE.findall(tag[0])).get(b"NAME") in names else tag[0]
        )

    return _DEFINE.sub(define, playlist)


def field_for(values: Mapping[str, str]) -> bytes:
    """The field that passes values on; empty if there are none, or they are too long."""
    passed = quote("&".join(f"{name}={quote(value)}" for name, value in values.items()), safe="")
    return f"{FIELD}={passed}".encode() if 0 < len(passed) <= _FIELD_MAX_BYTES else b""


def _field(query: str, name: str) -> dict[str, str]:
    fields = parse_qsl(query.replace("+", "%2B"), keep_blank_values=True)
    return next(({name: value} for key, value in fields if key == name), {})
