"""Seals let nginx, and every other node, accept a token that one node has verified.

A seal says that a token is valid for a folder until some second. It is keyed MD5, the only kind that an unmodified
nginx can check (`secure_link`). The secret stands before and after the fields, so a seal cannot be extended, and no
field but the last can contain their separator.

Each signing key has its own secret for each service, which all nodes derive alike: from the key itself if that is
secret, or else from the cluster's keys. So a seal ends when its signing key is removed. If only the cluster's key is
replaced, the token beside the seal is verified again, and the viewer notices nothing.
"""

import base64
import hashlib
import hmac
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

from edge.config.protection import Protection
from edge.config.signing import RFC_9246
from edge.http.marks import SEALED, PathToken
from edge.public.signing.keys import Key, fingerprint_of
from edge.public.signing.token import Grant
from edge.public.signing.verifier import Verifiers
from edge.wire.keys import KeyRing

_NO_SECRET_ID = "0" * 16
_NO_SEAL = "0" * 22


class Secret(NamedTuple):
    """What the seals of one service and one signing key are made with."""

    ident: str
    value: str
    service: str  # its name
    key: bytes  # `Key.material`

    @property
    def fingerprint(self) -> str:
        """Of the signing key."""
        return fingerprint_of(self.key)


@dataclass(eq=False, repr=False)
class Seals:
    """Creates and checks seals."""

    verifiers: Verifiers  # have the signing keys
    protection: Callable[[], Protection]  # returns which paths need a token
    ring: Callable[[], KeyRing]  # returns the cluster's keys

    def __post_init__(self) -> None:
        self._sources: object = None
        self._secrets: dict[str, Secret] = {}
        self._for_new: dict[tuple[str, bytes], Secret] = {}  # by service and key

    @property
    def secrets(self) -> dict[str, Secret]:
        """All that are valid now, by id. It is the same object until they change."""
        sources = (self.protection(), self.ring(), self.verifiers.generation)
        if sources != self._sources:
            self._secrets = {secret.ident: secret for secret in self._derive(*sources[:2])}
            self._sources = sources
            self._for_new = {
                (secret.service, secret.key): secret for secret in reversed(self._secrets.values())
            }
        return self._secrets

    def seal(self, jwt: str, grant: Grant, service: str, folder: str) -> PathToken:
        """A verified token, sealed for a raw folder inside the cluster that it is valid for."""
        token = PathToken(*grant.holder, _NO_SECRET_ID, str(math.floor(grant.valid_until) - 1), _NO_SEAL, jwt)
        secret = self._for_new.get((service, grant.key)) if self.secrets else None
        return (
            token._replace(secret_id=secret.ident, seal=_digest(secret, token, folder)) if secret else token
        )

    def is_valid(self, token: PathToken, service: str, folder: str, now: float) -> bool:
        """Whether a token has a seal for a raw folder inside the cluster; `now` is in seconds since 1970."""
        secret = self.secrets.get(token.secret_id)
        if secret is None or secret.service != service or now >= int(token.expires) + 1:
            return False
        return hmac.compare_digest(token.seal, _digest(secret, token, folder))

    def _derive(self, protection: Protection, ring: KeyRing) -> Iterator[Secret]:
        config = self.verifiers.config
        for name, rules in protection.rules.items():
            verifiers = {
                self.verifiers.of(requirement.service.keys_file)
                for requirement in rules.values()
                if requirement
            }
            if len(verifiers) != 1:  # a folder could contain paths that need other keys
                continue
            service = protection.table.named(name)
            purpose = repr(("edge seal", name, service and service.hosts, config.issuers, config.audience))
            verifier = verifiers.pop()
            if verifier.file.format != RFC_9246:
                # See `Rule.is_closed`.
                if any(requirement.service != service for requirement in rules.values() if requirement):
                    continue
                purpose += verifier.file.format
            if any(options := verifier.file.options):  # expiry and subscriber in a seal follow from them
                purpose += repr(tuple(options))
            for key in verifier.keys:
                for source in _secret_sources(key, ring):
                    digest = hmac.digest(source, purpose.encode() + key.material, "sha256").hex()
                    yield Secret(digest[:16], digest[16:], name, key.material)


def _secret_sources(key: Key, ring: KeyRing) -> tuple[bytes, ...]:
    if key.algorithm == "HS256":
        return (key.material,)
    return ring.keys if ring.secret else ()


def _digest(secret: Secret, token: PathToken, folder: str) -> str:
    decoded = unquote_to_bytes(folder).decode("latin-1")  # as nginx has it
    text = SEALED.format(secret=secret.value, folder=decoded, **token._asdict())
    digest = hashlib.md5(text.encode("latin-1")).digest()  # noqa: S324  (see above)
    return base64.urlsafe_b64encode(digest)[:22].decode()
