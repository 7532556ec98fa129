"""Reading keys, and verifying the claims and signatures of tokens."""

import base64
import time

import jwt
import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from edge.model import ConfigError
from edge.public.signing.keys import KEYS_MAX, new_key, public_part, read_keys
from edge.public.signing.token import REASONS, TOKEN_MAX, TokenError, verify_token
from public.signing.signer import HOST, Signer

ALGORITHMS = ("HS256", "ES256", "EdDSA")


def reason(signer, token, **more):
    with pytest.raises(TokenError) as error:
        verify_token(token, signer.keys, signer.config(**more))
    return error.value.reason


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_token_is_verified_with_the_public_key(tmp_path, algorithm):
    signer = Signer(tmp_path, algorithm)
    found = verify_token(signer.token(exp=2_000_000_000, nbf=1000), signer.keys, signer.config(leeway_s=5))
    assert (found.valid_from, found.valid_until, found.expires) == (995, 2_000_000_005, 2_000_000_000)
    assert found.container.allows(f"{HOST}/live/main.m3u8")
    if algorithm != "HS256":
        assert signer.keys[0].sign_key is None


@pytest.mark.parametrize(
    ("claims", "expected"),
    [
        ({"cdniuc": None}, "claim"),
        ({"cdniuc": "uri:x"}, "container"),
        ({"cdniuc": 7}, "claim"),
        ({"cdniv": 2}, "claim"),
        ({"cdnicrit": "cdniuc, colour"}, "claim"),
        ({"cdniip": "eyJ"}, "claim"),
        ({"jti": "once"}, "claim"),
        ({"exp": "soon"}, "claim"),
        ({"aud": "others"}, "audience"),
        ({"aud": ["others", "more"]}, "audience"),
    ],
)
def test_token_with_unmet_restriction_is_refused(tmp_path, claims, expected):
    signer = Signer(tmp_path)
    assert reason(signer, signer.token(**claims)) == expected


def test_issuer_and_audience_must_match(tmp_path):
    signer = Signer(tmp_path)
    config = signer.config(issuers=("shop",), audience="edge")
    token = signer.token(iss="shop", aud=["x", "edge"], cdnicrit="cdniuc,exp", colour="blue", sub="x", iat=1)
    assert verify_token(token, signer.keys, config)
    assert reason(signer, signer.token(iss="thief"), issuers=("shop",)) == "issuer"
    assert reason(signer, signer.token(), issuers=("shop",)) == "issuer"


def test_token_of_another_key_is_refused(tmp_path):
    signer, thief = Signer(tmp_path), Signer(tmp_path, name="thief.json")
    assert reason(signer, thief.token()) == "key"
    stolen = thief.key._replace(kid=signer.key.kid)
    thief.key = stolen
    assert reason(signer, thief.token()) == "signature"
    thief.key = stolen._replace(kid="")
    assert reason(signer, thief.token()) == "signature"


def test_public_key_cannot_be_used_as_hmac_secret(tmp_path):
    """The token claims HS256 and is signed with the public ES256 key."""
    signer = Signer(tmp_path, "ES256")
    known = base64.urlsafe_b64decode(signer.jwk["x"] + "==")
    forged = jwt.PyJWS().encode(
        b'{"cdniuc":"regex:.*"}', jwt.Key.from_secret(known), "HS256", {"kid": signer.key.kid}
    )
    assert reason(signer, forged) == "key"


def forged(header):
    parts = [
        base64.urlsafe_b64encode(msgspec.json.encode(one)).decode().rstrip("=")
        for one in (header, {"cdniuc": "regex:.*"})
    ]
    return ".".join((*parts, ""))


@pytest.mark.parametrize(
    ("token", "expected"),
    [
        ("", "malformed"),
        ("a.b.c", "malformed"),
        ("a.b", "malformed"),
        ("." * 3000, "malformed"),
        ("x" * (TOKEN_MAX + 1), "malformed"),
        (forged({"alg": "none"}), "key"),
        (forged({"alg": "HS512"}), "key"),
        (forged({"alg": "HS256"}), "signature"),
        (forged({"alg": "HS256", "crit": ["x"], "x": 1}), "malformed"),
        (forged({"alg": 5}), "malformed"),
    ],
)  # fmt: skip
def test_malformed_token_is_refused(tmp_path, token, expected):
    assert reason(Signer(tmp_path), token) == expected


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture], max_examples=200)
@given(st.data())
def test_modified_token_is_refused(tmp_path, data):
    signer = Signer(tmp_path)
    token = signer.token()
    at = data.draw(st.integers(0, len(token) - 2))  # some bits of the last character are unused
    other = data.draw(st.sampled_from("Aq9_-."))
    changed = token[:at] + other + token[at + 1 :]
    if changed != token:
        assert reason(signer, changed) in REASONS


KEY = new_key("HS256")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (b"", "is not JSON"),
        (b"{}", "must contain a list of 1 to"),
        (b'{"keys":[]}', "must contain a list of 1 to"),
        (msgspec.json.encode({"keys": [KEY] * (KEYS_MAX + 1)}), "must contain a list of 1 to"),
        (b'{"keys":[7]}', "key 1 has an unsupported type"),
        (b'{"keys":[{"kty":"RSA"}]}', "key 1 has an unsupported type"),
        (b'{"keys":[{"kty":"oct","k":"c2hvcnQ"}]}', "key 1 is shorter than 32 bytes"),
        (b'{"keys":[{"kty":"oct","k":7}]}', "key 1 is shorter than 32 bytes"),
        (b'{"keys":[{"kty":"EC","crv":"P-384"}]}', "key 1 does not use the curve P-256"),
        (b'{"keys":[{"kty":"OKP","crv":"X25519"}]}', "key 1 does not use the curve Ed25519"),
        (b'{"keys":[{"kty":"EC","crv":"P-256","x":"AA","y":"AA"}]}', "key 1 is invalid"),
        (msgspec.json.encode({"keys": [{**KEY, "alg": "HS512"}]}), "key 1 has an unsupported type"),
        (msgspec.json.encode({"keys": [{**KEY, "kid": 7}]}), "kid that is not a string"),
        (msgspec.json.encode({"keys": [KEY, KEY]}), "two keys with the same kid"),
    ],
)
def test_invalid_keys_file_is_reported_without_secrets(tmp_path, text, words):
    file = tmp_path / "keys.json"
    file.write_bytes(text)
    with pytest.raises(ConfigError) as error:
        read_keys(str(file))
    assert words in str(error.value)
    assert KEY["k"] not in str(error.value)


def test_missing_keys_file_is_reported(tmp_path):
    with pytest.raises(ConfigError, match="cannot be read"):
        read_keys(str(tmp_path / "none"))


def test_symmetric_key_has_no_public_part():
    with pytest.raises(ConfigError, match="no public part"):
        public_part(KEY)
    assert "d" not in public_part(new_key("EdDSA"))


def test_token_header_has_the_kid(tmp_path):
    signer = Signer(tmp_path)
    assert jwt.get_unverified_header(signer.token(exp=int(time.time())))["kid"] == signer.jwk["kid"]


@pytest.mark.parametrize(
    "mark", [{"use": "enc"}, {"alg": "A128GCM"}, {"alg": "ECDH-ES+A128KW"}, {"key_ops": ["decrypt"]}]
)
def test_keys_for_encryption_are_left_out(tmp_path, mark):
    other, file = {"kty": "oct", "kid": "other", "k": KEY["k"], **mark}, tmp_path / "keys"
    file.write_bytes(msgspec.json.encode({"keys": [other, KEY]}))
    assert [key.kid for key in read_keys(str(file))] == [KEY["kid"]]
    file.write_bytes(msgspec.json.encode({"keys": [other]}))
    with pytest.raises(ConfigError, match="has only keys for encryption"):
        read_keys(str(file))
