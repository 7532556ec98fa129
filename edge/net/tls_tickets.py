"""Keys for TLS session tickets, on which all servers with the same certificate agree without a message.

Each day has a key, which is derived from the certificate's private key. docs/DECISIONS.md has the reasons.
"""

import hashlib
import re
from typing import NamedTuple

DAY_S = 86_400
_KEY_BYTES = 80  # a name, and keys for AES-256 and HMAC
_PRIVATE_KEY = re.compile(rb"-----BEGIN [A-Z0-9 -]*PRIVATE KEY-----([A-Za-z0-9+/=\s]{64,})-----END")


class TicketKeys(NamedTuple):
    """`current` encrypts. The others decrypt the tickets of servers that change keys sooner or later."""

    previous: bytes
    current: bytes
    following: bytes


def ticket_keys(pem: bytes, time_s: float) -> TicketKeys | None:
    """The keys at a Unix time; None if `pem` has no private key."""
    found = _PRIVATE_KEY.search(pem)
    if not found:
        return None
    secret = b"".join(found[1].split())
    today = int(time_s // DAY_S)
    inputs = (b"edge tls ticket %d %b" % (day, secret) for day in (today - 1, today, today + 1))
    return TicketKeys(*(hashlib.shake_256(text).digest(_KEY_BYTES) for text in inputs))
