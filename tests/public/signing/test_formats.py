"""What the tokens of other CDNs grant, and which of them are refused."""

import base64
import json
import tomllib
from contextlib import suppress
from datetime import UTC, datetime
from itertools import product
from pathlib import Path
from urllib.parse import quote

import cbor2
import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa, utils
from jwt.algorithms import RSAAlgorithm

from edge.config import SigningConfig
from edge.config.services import parse_services
from edge.config.signing import NO_OPTIONS, AkamaiOptions, KeysFile
from edge.http.wrapped_tokens import unwrap, wrap
from edge.model import ConfigError
from edge.public.signing.formats import akamai, cloudfront, find_token, verify_as
from edge.public.signing.other_keys import parse_keys_for
from edge.public.signing.token import TokenError
from edge.state.orders.revocations import subscriber_id
from public.signing.logins import LOGINS, Akamai, Cat, CloudFront, public_pem
from public.signing.signer import HOST, Signer

EXAMPLES = tomllib.loads(Path(__file__).with_name("cat_examples.toml").read_text())
AKAMAI_EXAMPLES = tomllib.loads(Path(__file__).with_name("akamai_examples.toml").read_text())
END = 4_102_444_800


@pytest.fixture(params=LOGINS)
def login(request, tmp_path):
    return LOGINS[request.param](tmp_path)


def grant_of(login, token, uri="", options=NO_OPTIONS, **settings):
    keys = parse_keys_for(KeysFile("keys", login.format), login.file.read_bytes(), "field")
    return verify_as(
        login.format, wrap(login.format, token), keys, SigningConfig(**settings), uri, options=options
    )


def refusal(login, token, uri="", **settings):
    with pytest.raises(TokenError) as raised:
        grant_of(login, token, uri, **settings)
    return raised.value.reason


def test_token_gives_scope_end_and_subscriber(login):
    grant = grant_of(login, login.token(exp=END, sub="alice"))
    assert grant.expires == END
    assert grant.holder.subscriber_id == ("" if login.format == "cloudfront" else subscriber_id("alice"))
    assert [grant.container.covers(HOST + one) for one in ("/live/a/", "/live/", "/")] == [True, True, False]


def test_no_changed_character_grants_more_or_gives_another_id(login):
    token = login.token(sub="alice")
    grant, refused = grant_of(login, token), 0
    for at, old in enumerate(token):
        for new in ("", "A", old.swapcase(), f"%{ord(old):02X}"):
            try:
                assert grant_of(login, token[:at] + new + token[at + 1 :]) == grant
            except TokenError:
                refused += 1
    assert refused > len(token)


def test_each_key_of_the_file_counts_and_no_other(login, tmp_path):
    other = type(login)(tmp_path)
    assert refusal(login, other.token()) == "signature"
    login.file.write_text(
        f"# keys\n{login.file.read_text()}\n\n{other.file.read_text()}", "utf-8-sig", newline="\r\n"
    )
    assert [grant_of(login, one.token(exp=END)).expires for one in (login, other)] == [END, END]


@pytest.mark.parametrize(
    ("path", "is_allowed"),
    [("/live/a/b.m3u8", True), ("/live/7.ts", False), ("/live/7.ts;.m3u8", False), ("/Live/a.m3u8", False)],
)
def test_wildcard_allows_only_what_every_origin_reads_as_a_match(login, path, is_allowed):
    scope = grant_of(login, login.token("/live/*.m3u8")).container
    assert scope.allows(HOST + path) == is_allowed
    assert not scope.allows(f"{HOST}/live/7.ts", "a=.m3u8")
    assert not scope.covers(f"{HOST}/live/a.m3u8/")


def test_token_is_found_in_what_an_operator_has(login):
    token = login.token(exp=END)
    texts = [
        token,
        f"{HOST}/live/main.m3u8?a=1&{token}&b=2#t=1",
        f"Cookie: a=1; {login.cookies(token)}",
        f"{HOST}/live/edge-token=a..b.9.c.{wrap(login.format, token)}/7.ts",
        token.removeprefix("hdnts=").removeprefix("CAT="),
    ]
    assert {find_token(text) for text in texts} == {(grant_of(login, token).holder, 0, END)}


@pytest.mark.parametrize("algorithm", ["sha256", "sha1", "md5"])
@pytest.mark.parametrize("escape_early", [False, True])
def test_options_of_akamai(tmp_path, algorithm, escape_early):
    login = Akamai(tmp_path, salt="pepper")
    options = {"algorithm": algorithm, "escape_early": escape_early, "start_time": 1000, "payload": "a@b.in"}
    token = login.token("/a/*!/b/?.ts", **options)
    for spelling in (token, "hdnts=" + quote(token.removeprefix("hdnts="), safe="")):
        grant = grant_of(login, spelling, leeway_s=0)
        assert (grant.valid_from, grant.holder.subscriber_id) == (1000, subscriber_id("a@b.in"))
        assert [grant.container.allows(HOST + one) for one in ("/a/1", "/b/1.ts", "/b/10.ts")] == [
            True,
            True,
            False,
        ]
        assert find_token(spelling).holder == grant.holder
    token = login.token("/a.mp4", **options)
    assert grant_of(login, token, f"{HOST}/a.mp4").container.allows(f"{HOST}/a.mp4")
    assert refusal(login, token, f"{HOST}/b.mp4") == "signature"


@pytest.mark.parametrize(
    ("name", "allowed", "refused"),
    [
        ("folder", "/live/a/7.ts", "/lively/7.ts"),
        ("list", "/day%201+2/7.ts", "/day+1+2/7.ts"),
        ("list", "/clips/1.ts", "/clips/10.ts"),
        ("percent", "/a%2A/7.ts", "/ab/7.ts"),
        ("url", "/~a/b*.mp4?size=small", "/~a/b*.mp4?size=large"),
    ],
)
def test_escaped_akamai_tokens_with_a_short_key(tmp_path, name, allowed, refused):
    login = Akamai(tmp_path)
    login.file.write_text("5a" * 12)
    for token in (AKAMAI_EXAMPLES[name], quote(AKAMAI_EXAMPLES[name], safe="")):
        scope = grant_of(login, f"hdnts={token}", HOST + allowed).container
        assert [scope.allows(*(HOST + one).split("?")) for one in (allowed, refused)] == [True, False]


def test_escape_in_a_plain_access_list_is_no_wildcard_or_separator(tmp_path):
    login = Akamai(tmp_path)
    scope = grant_of(login, login.token("/%2A/*!/a%21%2fpaid/*")).container
    assert [scope.allows(HOST + one) for one in ("/%2A/7.ts", "/paid/7.ts")] == [True, False]


@pytest.mark.parametrize(
    ("sub", "data", "ignores_data", "name"),
    [
        (None, "bob", False, "bob"),
        (None, "hdntl", False, ""),
        (None, "app", True, ""),
        ("bob", "app", True, "bob"),
    ],
)
def test_constant_data_names_no_subscriber(tmp_path, sub, data, ignores_data, name):
    login, options = Akamai(tmp_path), AkamaiOptions(ignores_data=ignores_data)
    token = login.token(sub=sub, payload=data)
    for found in (grant_of(login, token, options=options), find_token(token, options)):
        assert found.holder.subscriber_id == (name and subscriber_id(name))


def session_of(login, token):
    grant = grant_of(login, token, options=AkamaiOptions(600))
    return unwrap(akamai.begin_session(wrap("akamai", token), grant)[0])[1]


@pytest.mark.parametrize(("setting_s", "longer_s"), [(0, 0), (60, 60), (600, 600), (6000, 600)])
def test_changed_setting_can_only_shorten_a_session(tmp_path, setting_s, longer_s):
    login = Akamai(tmp_path)
    grant = grant_of(login, session_of(login, login.token(exp=END)), options=AkamaiOptions(setting_s))
    assert (grant.expires, grant.session_s) == (END + longer_s, 0)


def test_no_changed_session_outlasts_its_token(tmp_path):
    login, options = Akamai(tmp_path), AkamaiOptions(6000)
    session = session_of(login, token := login.token(exp=END))
    field = session.removeprefix(token)
    for other in (session + field, login.token("/*", exp=END) + field):
        assert refusal(login, other, options=options) == "signature"
    for at, new in product(range(len(session)), ("", "9", "é")):
        if new != session[at]:
            with suppress(TokenError):
                assert grant_of(login, session[:at] + new + session[at + 1 :], options=options).expires == END


def test_token_for_one_url_begins_no_session(tmp_path):
    login = Akamai(tmp_path)
    assert grant_of(login, login.token("/a.mpd"), f"{HOST}/a.mpd", AkamaiOptions(600)).session_s == 0


def policy_with(**conditions):
    return json.dumps({"Statement": [{"Condition": {"DateLessThan": {"AWS:EpochTime": END}, **conditions}}]})


@pytest.mark.parametrize(
    ("kind", "options", "reason"),
    [
        (Akamai, {"ip": "127.0.0.1"}, "claim"),
        (Akamai, {"payload": "a~acl=/*"}, "claim"),
        (Akamai, {"payload": "a~country=IN"}, "claim"),
        (CloudFront, {"ip_address": "127.0.0.1"}, "claim"),
        (CloudFront, {"policy": policy_with(Country="IN")}, "claim"),
        (Cat, {"claims": {316: ["IN"]}}, "claim"),
        (Cat, {"claims": {"own": 1}}, "claim"),
        (Cat, {"claims": {313: ["POST"]}}, "claim"),
        (Cat, {"claims": {310: 2}}, "claim"),
        (Cat, {"claims": {3: "another CDN"}}, "audience"),
        (Cat, {"claims": {312: {3: {-1: bytes(32)}}}}, "container"),
        (Cat, {"claims": {312: {9: {0: "a"}}}}, "container"),
    ],
)
def test_restriction_that_is_not_checked_is_refused(tmp_path, kind, options, reason):
    login = kind(tmp_path)
    assert refusal(login, login.token(**options)) == reason


def test_text_of_a_viewer_cannot_turn_an_akamai_token_for_one_url_into_a_list(tmp_path):
    login = Akamai(tmp_path)
    assert refusal(login, login.token("/a.mp4", payload="a~acl=/*"), f"{HOST}/b.mp4") == "signature"
    moved = login.token("/a~acl=/b.mp4").replace("~hmac", "~url=/a~acl=/b.mp4~hmac")
    assert refusal(login, moved) == "claim"


@pytest.mark.parametrize(
    ("resource", "allowed", "refused"),
    [
        ("http*://a.in/live/*", "https://a.in/live/7.ts?a=1", "https://a.in/vod/://a.in/live/7.ts"),
        ("https://*.a.in/live/*", "https://b.a.in/live/7.ts", "https://b.in/b.a.in/live/7.ts"),
        ("https://*", "https://a.in/7.ts", "http://a.in/7.ts"),
        (r"https://a.in/*\?size=small", "https://a.in/7.ts?size=small", "https://a.in/7.ts?size=large"),
        ("https://a.in/*?size=small", "https://a.in/7.ts?size=small", "https://a.in/7.ts?size=large"),
        ("http?://a.in/?.ts?a=*&b=1", "https://a.in/7.ts?a=/x&b=1", "https://a.in/7.ts"),
        ("https://a.in/*.ts?a=1", "https://a.in/7.ts?a=1", "https://a.in/key?b=.ts&a=1"),
        ("https://a.in/7.ts?*", "https://a.in/7.ts?a=1", "https://a.in/7.ts"),
        ("https://a.in/*?.ts", "https://a.in/7.ts", "https://a.in/key?.ts"),
    ],
)
def test_wildcard_of_cloudfront_stays_in_its_part_of_the_url(tmp_path, resource, allowed, refused):
    login = CloudFront(tmp_path)
    scope = grant_of(login, login.token(resource, site="")).container
    assert [scope.allows(*one.split("?")) for one in (allowed, refused)] == [True, False]


def test_policy_has_one_statement_in_a_list_or_alone(tmp_path):
    login = CloudFront(tmp_path)
    statement = {"Resource": f"{HOST}/live/*", "Condition": {"DateLessThan": {"AWS:EpochTime": END}}}
    for form in (statement, [statement]):
        grant = grant_of(login, login.token(policy=json.dumps({"Statement": form}, indent=2) + "\n"))
        assert [grant.container.covers(HOST + one) for one in ("/live/", "/")] == [True, False]
    for form in ([], [statement, statement], statement | {"Effect": "Deny"}):
        assert refusal(login, login.token(policy=json.dumps({"Statement": form}))) == "claim"


def test_options_of_cloudfront(tmp_path):
    login = CloudFront(tmp_path, digest=hashes.SHA256)
    token = login.token(date_greater_than=datetime.fromtimestamp(1000, UTC), ip_address="0.0.0.0/0")
    assert grant_of(login, f"{token}&Hash-Algorithm=SHA256", leeway_s=0).valid_from == 1000


def test_second_form_of_an_ecdsa_signature_has_the_same_id(tmp_path):
    login = CloudFront(tmp_path, is_rsa=False)
    token = login.token()
    signature = token.split("&")[1].removeprefix("Signature=")
    r, s = utils.decode_dss_signature(base64.b64decode(signature.translate(str.maketrans("-_~", "+=/"))))
    order = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551  # of P-256
    other = token.replace(signature, cloudfront.encode(utils.encode_dss_signature(r, order - s)))
    assert grant_of(login, other).holder == grant_of(login, token).holder


@pytest.mark.parametrize(
    ("name", "allowed", "refused"),
    [
        ("folder", "/live/a/7.ts", "https://example.org/live/a/7.ts"),
        ("folder", "/live/a/7.ts", "http://video.example.com/live/a/7.ts"),
        ("renewable", "/live/7.ts", f"{HOST}/vod/7.ts"),
        ("extension", "/a.m3u8", f"{HOST}/a.m3u8/7.ts"),
        ("regex", "/live/7.ts", f"{HOST}/live/a.ts"),
    ],
)
def test_common_access_tokens_of_another_library(tmp_path, name, allowed, refused):
    login, token = Cat(tmp_path, keys="5a" * 32), f"CAT={EXAMPLES[name]}"
    grant = grant_of(login, token, issuers=("login",))
    assert (grant.expires, grant.holder.subscriber_id) == (END, subscriber_id("alice"))
    assert [grant.container.allows(one) for one in (HOST + allowed, refused)] == [True, False]
    assert refusal(login, token, issuers=("other",)) == "issuer"


@pytest.mark.parametrize(
    ("catu", "is_allowed"),
    [
        ({7: {0: "a.hd"}, 8: {0: ".ts"}}, True),
        ({7: {0: "a"}}, False),
        ({8: {0: ".hd.ts"}}, False),
        ({3: {4: ["^/live/.*$"]}}, True),
        ({3: {4: ["live"]}}, False),
    ],
)
def test_extension_begins_at_the_last_dot_and_an_expression_matches_a_whole_part(tmp_path, catu, is_allowed):
    login = Cat(tmp_path)
    scope = grant_of(login, login.token(claims={312: catu})).container
    assert scope.allows(f"{HOST}/live/a.hd.ts") == is_allowed


@pytest.mark.parametrize("name", ["catreplay", "catnip"])
def test_restrictions_of_another_library_are_refused(tmp_path, name):
    assert refusal(Cat(tmp_path, keys="5a" * 32), f"CAT={EXAMPLES[name]}") == "claim"


@pytest.mark.parametrize("algorithm", ["HS256", "ES256", "EdDSA"])
def test_common_access_token_with_a_jwks(tmp_path, algorithm):
    signer = Signer(tmp_path, algorithm)
    login = Cat(tmp_path, signer.jwk, signer.file.read_text())
    assert grant_of(login, login.token(exp=END)).expires == END
    assert refusal(login, Cat(tmp_path, Signer(tmp_path, algorithm).jwk).token()) == "signature"


def test_common_access_token_with_rsa(tmp_path):
    key = rsa.generate_private_key(65537, 2048)
    jwk = RSAAlgorithm.to_jwk(key, as_dict=True) | {"alg": "PS256", "kid": "one"}
    login = Cat(tmp_path, jwk, public_pem(key))
    assert grant_of(login, login.token(exp=END)).expires == END


def test_cbor_with_references_is_not_decoded(tmp_path):
    login = Cat(tmp_path)
    message = cbor2.loads(base64.urlsafe_b64decode(login.token()[4:] + "=="))
    shared = base64.urlsafe_b64encode(cbor2.dumps(message, value_sharing=True)).decode()
    assert refusal(login, f"CAT={shared}") == "malformed"


@pytest.mark.parametrize(
    ("form", "text", "error"),
    [
        ("akamai", "", "keys has 0 keys"),
        ("akamai", "\nhunter2", "keys, line 2 is no key"),
        ("akamai", "ab" * 7, "at least 16"),
        ("akamai", "a" * 25, "an even number"),
        ("cat", "abcd", "at least 32"),
        ("cat", "ab" * 15, "at least 32"),
        ("cloudfront", "-----BEGIN PRIVATE KEY-----\nhunter2", "keys, key 1 is no public key"),
    ],
)
def test_mistake_in_a_keys_file_has_its_place_but_not_its_text(form, text, error):
    with pytest.raises(ConfigError, match=error) as raised:
        parse_keys_for(KeysFile("keys", form), text.encode(), "field")
    assert "hunter2" not in str(raised.value)


@pytest.mark.parametrize(
    ("rules", "error"),
    [
        ('signing_format = "cat"', "alone protects nothing"),
        ('signing = true\nsigning_format = "cat"', "needs keys of its own"),
        ("signing = true\nsigning_session_s = 60", "only for the format akamai"),
        ("signing = true\nsigning_ignore_data = true", "only for the format akamai"),
        ('signing = true\nsigning_token_name = "t"', "cannot be t with rfc9246"),
        ('signing = false\nsigning_format = "akamai"\nquery = "only hdnts"', "into cache keys"),
    ],
)
def test_mistake_in_a_service(rules, error):
    with pytest.raises(ConfigError, match=error):
        parse_services(f'[[services]]\nname = "a"\n{rules}', "file")
