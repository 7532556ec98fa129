"""Ed25519 signatures (RFC 8032) of member records, over a canonical encoding of the fields that only the owner may set.

The status is not covered, except whether it is "left": other nodes may report a member as suspect or unreachable, and
keep the signature of the same incarnation. A field that is added to the record later must not be covered either, so
that older versions can still verify the signature; it needs a signature of its own.
"""

import functools
import hashlib

import msgspec
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from msgspec.structs import replace

from edge.model import KEY_BYTES, SIGNATURE_BYTES, Member, Status

_DOMAIN = "edge member record 1"  # so that a signature of something else is never valid here
_CACHE_SIZE = 4096  # results that are kept, so that copies of a record cost nothing

_encode = msgspec.json.Encoder(order="deterministic").encode


class Signer:
    """Signs the member record of one node with a private key of 32 bytes. A signature is valid in one cluster only."""

    def __init__(self, secret: bytes, cluster: str) -> None:
        self._private = Ed25519PrivateKey.from_private_bytes(secret)
        self._cluster = cluster
        self.key = self._private.public_key().public_bytes_raw()

    def sign(self, member: Member) -> Member:
        """Return the record with public key and signature."""
        return replace(member, proof=self.key + self._private.sign(signed_bytes(member, self._cluster)))


def has_valid_signature(member: Member, cluster: str) -> bool:
    """Whether the record was signed for this cluster with the key that it contains."""
    return len(member.proof) == KEY_BYTES + SIGNATURE_BYTES and verify(
        member.proof, signed_bytes(member, cluster)
    )


def signed_bytes(member: Member, cluster: str) -> bytes:
    """Return the encoding that is signed. It must never change, or nodes of different versions refuse each other."""
    return _encode(
        (
            _DOMAIN,
            cluster,
            member.name,
            member.incarnation,
            member.status is Status.LEFT,
            *(member.host, member.port, member.admin, member.public),
            *(member.region, member.zone, member.isp, member.tags),
            *(member.backup_host, member.backup_port, member.keys),
        )
    )


def fingerprint(key: bytes) -> str:
    """Return the short form of a public key that is shown to users."""
    return hashlib.blake2b(key, digest_size=8).hexdigest()


@functools.lru_cache(maxsize=_CACHE_SIZE)
def verify(proof: bytes, message: bytes) -> bool:
    """Whether `proof`, a public key followed by a signature, is valid for `message`."""
    try:
        Ed25519PublicKey.from_public_bytes(proof[:KEY_BYTES]).verify(proof[KEY_BYTES:], message)
    except InvalidSignature, ValueError:
        return False
    return True
