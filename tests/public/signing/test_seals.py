"""Seals hold at all nodes that have the same keys, and only as far as their token does."""

import time

import pytest

from edge.config.protection import Protection
from edge.config.services import parse_services
from edge.config.signing import KeysFile
from edge.public.signing.seals import Seals
from edge.public.signing.verifier import Verifiers
from edge.wire.keys import KeyRing
from public.signing.signer import Signer

OLD, NEW = (bytes([number]) * 32 for number in (1, 2))
SERVICES = "".join(
    f'[[services]]\nname = "{name}"\nhosts = ["{name}.example"]\nsigning = true\n' for name in "ab"
)


def node(signer, ring):
    protection = Protection(parse_services(SERVICES, "services.toml"))
    return Seals(Verifiers(signer.config(), time.time, 0), lambda: protection, lambda: ring)


def sealed(signer, seals):
    token = signer.token()
    return seals.seal(token, seals.verifiers.of(KeysFile()).verify(token), "a", "/@a/live/")


@pytest.mark.parametrize(
    ("algorithm", "ring", "holds"),
    [
        ("HS256", KeyRing((NEW,)), True),
        ("ES256", KeyRing((NEW, OLD)), True),
        ("EdDSA", KeyRing((NEW,)), False),  # the token beside the seal is verified instead
    ],
)
def test_a_seal_holds_at_a_node_with_other_cluster_keys(tmp_path, algorithm, ring, holds):
    signer = Signer(tmp_path, algorithm)
    token = sealed(signer, node(signer, KeyRing((OLD,))))
    assert node(signer, ring).is_valid(token, "a", "/@a/live/", time.time()) is holds


def test_public_keys_alone_make_no_secret(tmp_path):
    assert node(Signer(tmp_path, "ES256"), KeyRing.insecure("edge")).secrets == {}


def test_a_seal_holds_only_for_its_fields(tmp_path):
    signer, now = Signer(tmp_path), time.time()
    seals = node(signer, KeyRing((OLD,)))
    token = sealed(signer, seals)
    assert seals.is_valid(token, "a", "/@a/live/", int(token.expires) + 0.9)
    assert not seals.is_valid(token, "a", "/@a/live/", int(token.expires) + 1)
    assert not seals.is_valid(token, "b", "/@a/live/", now)
    assert not seals.is_valid(token, "a", "/@a/", now)
    for name, value in token._asdict().items():
        changed = token._replace(**{name: value[:-1] + ("1" if value[-1:] != "1" else "2")})
        assert not seals.is_valid(changed, "a", "/@a/live/", now), name
