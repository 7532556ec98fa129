"""Tokens for URLs at other CDNs, checked as these CDNs do."""

import base64
import json
from urllib.parse import parse_qs

import pytest
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from edge.config import SigningConfig
from edge.config.cdns import Cdn
from edge.model import ConfigError
from edge.public.routing.cdn_tokens import create_signer
from edge.public.signing.keys import new_key, read_keys
from edge.public.signing.token import verify_token

URL = "https://cdn.example.com/live/a/main.m3u8"
NOW = 1_700_000_000
EXPIRES = 1_700_007_300  # after `signing_ttl_s`, rounded up to five minutes


def query(path, kind, url=URL, **fields):
    return signed(path, kind, url, **fields).partition("?")[2]


def signed(path, kind, url=URL, **fields):
    signing = {"signing": kind, "signing_key_file": str(path), "signing_ttl_s": 7200}
    cdn = Cdn(name="backup", url="https://cdn.example.com", **signing, **fields)
    return create_signer(cdn).url(url, "", NOW)


def test_cloudfront_gets_a_signed_policy_for_the_folder(tmp_path):
    key = rsa.generate_private_key(65537, 2048)
    pem, no_password = serialization.Encoding.PEM, serialization.NoEncryption()
    (tmp_path / "key").write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, no_password))
    fields = {
        name: value[0]
        for name, value in parse_qs(
            query(tmp_path / "key", "cloudfront", signing_key_id="K2"), strict_parsing=True
        ).items()
    }
    policy, signature = (_decode(fields[name]) for name in ("Policy", "Signature"))
    condition = {"DateLessThan": {"AWS:EpochTime": EXPIRES}}
    resource = "https://cdn.example.com/live/a/*"
    assert json.loads(policy) == {"Statement": [{"Resource": resource, "Condition": condition}]}
    assert b" " not in policy  # CloudFront wants none
    assert fields["Key-Pair-Id"] == "K2"
    key.public_key().verify(signature, policy, padding.PKCS1v15(), hashes.SHA1())
    with pytest.raises(InvalidSignature):
        key.public_key().verify(signature, policy + b" ", padding.PKCS1v15(), hashes.SHA1())


def test_akamai_gets_the_token_that_its_own_library_creates(tmp_path):
    (tmp_path / "key").write_text("52a152a152a152a152a152a152a152a1\n", "utf-8-sig")  # by Notepad
    # EdgeAuth(key=…, end_time=1700007300).generate_acl_token("/live/a/*") of akamai-edgeauth 0.3.2
    hmac = "462d672af38b822c45abe337ba3ae3ff1940765de5eef6fda150cbf7f4cdb65f"
    assert query(tmp_path / "key", "akamai") == f"hdnts=exp={EXPIRES}~acl=/live/a/*~hmac={hmac}"


def test_uri_signing_uses_the_token_of_nodes(tmp_path):
    (tmp_path / "key").write_text(json.dumps({"keys": [new_key("HS256")]}))
    name, _, token = query(tmp_path / "key", "rfc9246").partition("=")
    grant = verify_token(
        token, read_keys(str(tmp_path / "key")), SigningConfig(leeway_s=0, issuers=("edge",))
    )
    assert name == "URISigningPackage"
    assert grant.expires == EXPIRES
    assert grant.container.allows("https://cdn.example.com/live/a/v720/7.m4s")
    assert not grant.container.allows("https://cdn.example.com/live/b/main.m3u8")


@pytest.mark.parametrize("folder", ["~tv", "a!b", "a*", "a&b"])
def test_url_has_the_spelling_that_its_token_allows(tmp_path, folder):
    url = f"https://cdn.example.com/{folder}/main.m3u8"
    (tmp_path / "key").write_text("52a1")
    path, _, token = (
        signed(tmp_path / "key", "akamai", url).removeprefix("https://cdn.example.com").partition("?")
    )
    assert f"~acl={path.removesuffix('main.m3u8')}*~" in token
    (tmp_path / "key").write_text(json.dumps({"keys": [new_key("HS256")]}))
    uri, _, token = signed(tmp_path / "key", "rfc9246", url).partition("?URISigningPackage=")
    grant = verify_token(token, read_keys(str(tmp_path / "key")), SigningConfig())
    assert grant.container.allows(uri)
    assert grant.container.allows(uri.replace("%7E", "~"))  # the normal form, which a CDN compares


@pytest.mark.parametrize("folder", ["*", "a~acl=", "a!"])
def test_a_path_cannot_widen_what_a_token_allows(tmp_path, folder):
    (tmp_path / "key").write_text("52a1")
    token = query(tmp_path / "key", "akamai", f"https://cdn.example.com/{folder}/main.m3u8")
    acl = token.partition("~acl=")[2].partition("~hmac=")[0]
    assert acl.count("*") == 1
    assert not set("~!") & set(acl)


@pytest.mark.parametrize("kind", ["cloudfront", "akamai", "rfc9246"])
@pytest.mark.parametrize("text", [None, "no key"])
def test_a_wrong_key_file_is_named(tmp_path, kind, text):
    if text:
        (tmp_path / "key").write_text(text)
    with pytest.raises(ConfigError, match=str(tmp_path / "key")):
        query(tmp_path / "key", kind)


def _decode(text):
    return base64.b64decode(text.translate(str.maketrans("-_~", "+=/")))
