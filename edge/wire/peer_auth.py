"""Authentication of HTTP requests between nodes, by a header that needs the cluster's key ring.

    Edge-Peer: pune-1; 1795280000; 8f0c…

The fields are the source, the Unix time in seconds, and an HMAC-SHA256 over both, the target and the cluster.
"""

import hashlib
import hmac

from edge.wire.keys import KeyRing

HEADER = "Edge-Peer"
VALID_S = 60  # before and after the time in the header, because clocks differ
_MAC_BYTES = 16
_VALUE_MAX = 160


def create_header(ring: KeyRing, cluster: str, source: str, target: str, wall_s: float) -> str:
    """Return the header value for a request from `source` to `target`, signed with the ring's first key."""
    return _create(ring.keys[0], cluster, source, target, int(wall_s))


def verify_header(value: str, ring: KeyRing, cluster: str, target: str, wall_s: float) -> str:
    """Return the node that created a header value for `target`, or "" if it is invalid or too old."""
    parts = value.split("; ") if len(value) <= _VALUE_MAX and value.isascii() else []
    if len(parts) != 3 or not (parts[1].isascii() and parts[1].isdigit()):
        return ""
    source = parts[0]
    at = int(parts[1])
    if abs(wall_s - at) > VALID_S:
        return ""
    valid = (_create(key, cluster, source, target, at) for key in ring.keys)
    return source if any(hmac.compare_digest(expected.encode(), value.encode()) for expected in valid) else ""


def sign_answer(key: bytes, question: str, target: str, body: bytes) -> str:
    """Return the header value for a response; `question` is that of its request, and `target` its path and query."""
    message = "\0".join(("edge peer answer", question, target, "")).encode(errors="replace")
    return hmac.digest(key, message + hashlib.sha256(body).digest(), "sha256")[:_MAC_BYTES].hex()


def _create(key: bytes, cluster: str, source: str, target: str, at: int) -> str:
    message = "\0".join(("edge peer fill", cluster, source, target, str(at))).encode()
    mac = hmac.new(key, message, hashlib.sha256).digest()[:_MAC_BYTES]
    return f"{source}; {at}; {mac.hex()}"
