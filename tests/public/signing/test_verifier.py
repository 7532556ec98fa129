"""Remembering and renewing tokens."""

import time

import pytest

from edge.config.signing import KeysFile
from edge.public.signing import verifier as verifying
from edge.public.signing.token import TokenError
from edge.public.signing.verifier import TokenVerifier
from public.signing.signer import Signer


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


def verifier_of(signer, wall=time.time):
    verifier = TokenVerifier(KeysFile(str(signer.file)), "signing.keys_file", signer.config(leeway_s=5), wall)
    verifier.read_keys()
    return verifier


def test_remembered_token_expires(signer):
    now = [1000.0]
    verifier = verifier_of(signer, lambda: now[0])
    token = signer.token(exp=2000, nbf=1000)
    for now[0], expected in ((994.9, "early"), (995.0, ""), (2004.9, ""), (2005.0, "expired")):
        try:
            verifier.verify(token)
            reason = ""
        except TokenError as error:
            reason = error.reason
        assert reason == expected


def test_number_of_remembered_tokens_is_limited(signer, monkeypatch):
    monkeypatch.setattr(verifying, "VALID_MAX", 16)
    monkeypatch.setattr(verifying, "INVALID_MAX", 8)
    verifier = verifier_of(signer)
    for number in range(100):
        verifier.verify(signer.token(exp=int(time.time()) + 60 + number))
        for bad in (f"a.b.{number}", 3000 * "a"):
            with pytest.raises(TokenError):
                verifier.verify(bad)
        assert len(verifier._valid) <= 16
        assert len(verifier._invalid) <= 8
        assert 3000 * "a" not in verifier._invalid
    good = signer.token(exp=int(time.time()) + 999)
    verifier.verify(good)
    assert good in verifier._valid


RENEWED = {"cdnistt": 1, "cdniets": 60}


@pytest.mark.parametrize(
    ("algorithm", "claims", "renews"),
    [
        ("HS256", RENEWED, True),
        ("ES256", RENEWED, False),  # nodes have the public key only
        ("HS256", {"cdniets": 60}, False),
        ("HS256", {"cdnistt": 0, "cdniets": 60}, False),
    ],
)
def test_token_is_renewed_before_it_expires(tmp_path, algorithm, claims, renews):
    now, signer = [1000.0], Signer(tmp_path, algorithm)
    verifier = verifier_of(signer, lambda: now[0])
    token = signer.token(exp=1100, iat=1000, **claims)
    assert verifier.renew(token, verifier.verify(token)) == ""
    now[0] = 1070
    renewed = verifier.renew(token, verifier.verify(token))
    assert bool(renewed) is renews
    assert verifier.renew(token, verifier.verify(token)) == renewed
    if renews:
        assert verifier_of(signer, lambda: 1134.9).verify(renewed).expires == 1130
        now[0] = 1101
        assert verifier.renew(renewed, verifier.verify(renewed)) not in ("", renewed)
