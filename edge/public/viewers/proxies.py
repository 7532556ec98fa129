"""Trusted proxies, and what their headers say of a viewer's address and scheme."""

import re
from collections.abc import Mapping
from functools import lru_cache

from edge.config import RoutingConfig
from edge.http.fields import joined_field
from edge.state.networks import parse_networks

PROXIES_MAX = 16  # entries of X-Forwarded-For or Forwarded that are read, from the last
_CACHED_MAX = 65_536
_CACHED_LENGTH_MAX = 128
_FORWARDED_FOR = re.compile(r"""\bfor\s*=\s*(?:"([^"]+)"|([^;,\s]+))""", re.IGNORECASE)
_FORWARDED_PROTO = re.compile(r"""\bproto\s*=\s*"?(\w+)""", re.IGNORECASE)
# An address with a port, which may be a word (RFC 7239 §6.3).
_WITH_PORT = re.compile(r"^(\d+\.\d+\.\d+\.\d+|\[[^\]]+\]):[\w.-]+$", re.ASCII)


class Proxies:
    """The proxies of `routing.trusted_proxies`.

    Only the configured header is read: a proxy that sets X-Forwarded-For forwards a viewer's own Forwarded unchanged.

    Raises:
        ConfigError: one of them is not a network.
    """

    def __init__(self, config: RoutingConfig) -> None:
        self.header = config.address_header
        self.exist = bool(config.trusted_proxies)
        self._networks = parse_networks(config.trusted_proxies, "routing.trusted_proxies")
        self._find_cached = lru_cache(_CACHED_MAX)(self._find)

    def is_trusted(self, address: str) -> bool:
        """Whether an address is that of a trusted proxy."""
        return self._networks.lookup(address) is not None

    def viewer_address(self, sender: str, forwarded: str) -> str:
        """The last address on a request's way that is not a trusted proxy; `forwarded` is the value of `header`."""
        return (self._find_cached if len(forwarded) <= _CACHED_LENGTH_MAX else self._find)(sender, forwarded)

    def scheme(self, headers: Mapping[str, str]) -> str:
        """The scheme with which the viewer has reached the first proxy; "" if a trusted one does not say."""
        if self.header == "Forwarded":
            found = _FORWARDED_PROTO.search(joined_field(headers, self.header))
            scheme = found[1].lower() if found else ""
        else:
            scheme = headers.get("X-Forwarded-Proto", "").partition(",")[0].strip().lower()
        return scheme if scheme in ("http", "https") else ""

    def _find(self, address: str, forwarded: str) -> str:
        """Go back from the sender, hop by hop. Only a trusted proxy is believed about the address before it."""
        for earlier in reversed(forwarded_addresses(self.header, forwarded)):
            if not self.is_trusted(address):
                break
            address = earlier
        return address


def forwarded_addresses(header: str, value: str) -> list[str]:
    """The last `PROXIES_MAX` addresses in X-Forwarded-For or Forwarded, without ports."""
    if header == "Forwarded":
        entries = [quoted or plain for quoted, plain in _FORWARDED_FOR.findall(value)]
    else:
        entries = [part.strip() for part in value.split(",") if part.strip()]
    return [
        (match[1] if (match := _WITH_PORT.match(entry)) else entry).strip("[]")
        for entry in entries[-PROXIES_MAX:]
    ]
