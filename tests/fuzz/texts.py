"""Targets for text: settings, scenarios, networks and keys in files, nginx's log, CMCD, tokens and queries."""

import msgspec

from edge.admin.tokens import TOKEN_MIN, parse_tokens
from edge.config import Config, RoutingConfig, SigningConfig, Source, load
from edge.config.origin_headers import parse_origin_headers
from edge.config.s3_keys import parse_s3_keys
from edge.config.services import parse_services
from edge.decide.orders import cdn_changes, origin_changes
from edge.decide.orders import schedule as scheduled
from edge.decide.orders.table import ORDER_TYPES
from edge.decide.viewers.places import parse_places
from edge.http.cmcd import SESSION_MAX, cmcd_argument, parse, session_id
from edge.model import ConfigError, Durable, EventKind
from edge.nginx.access_log import AccessLog
from edge.nginx.workers.counting import LogCounter
from edge.public.routing.route_query import BadRouteRequestError, mark_as_moved, parse_route_request
from edge.public.signing.container import ContainerError, claim_for_prefix, parse_container
from edge.public.signing.keys import Key, read_keys
from edge.public.signing.token import TokenError, create_token, verify_token
from edge.public.viewers.geo import Locator
from fuzz.target import SCRATCH, Target, check
from loadtest.load.scenario.load import FOLDER
from loadtest.load.scenario.load import parse as parse_scenario

WALL_MS = 1_795_000_000_000
_SECRET = b"k" * 32
_KEY = Key("one", "HS256", _SECRET, _SECRET)
_SIGNING = SigningConfig(keys_file="keys", required_prefixes=("/live/",), issuers=("i",), audience="edge")

CONFIG = b"""[node]
name = "pune"
cluster = "ns/edge"
capacity = 100
tags = { lat = "1", lon = "2" }
[gossip]
bind = "127.0.0.1:7700"
seeds = ["a:1", "[::1]:7700"]
tick_min_s = 0.06
[cache]
origins = ["http://a:80;priority=1;weight=2"]
disk_max_bytes = 10_000_000
[signing]
keys_file = "k"
required_prefixes = "/live/"
[prewarm]
[nginx]
folder = "/x"
"""
SERVICES = b"""
[[services]]
name = "live"
hosts = ["live.example.com", "*.example.org"]
paths = ["/live/"]
origins = ["http://10.0.0.1:80;priority=2"]
origin_path = "/out"
origin_host = "packager.internal:80"
query = "only a,b"
forward_headers = ["X-Session"]
ttl_min_s = 3
"""
LINES = (
    b'[200,1000,"HIT","/live/v240/7.m4s","10.0.0.1","agent","sid%3D%22abc%22%2Cbs","","","",""]',
    b'[206,10,"","/live/7 a.m4s","::1","-","","sid=\\"abc\\"","br=300","bl=1000","bs"]',
)
CMCD = b'br=3200,bs,d=4004,mtp=25400,ot=v,rtp=15000,sf=h,sid="6e2fb550-c457-11e9-bb97-0800200c9a66",st=l,su,tb=6000'


def config(data):
    """A file with settings."""
    text = data.decode(errors="replace")
    try:
        settings = load(Source.toml(text, "edge.toml"), Source.flags({"node.name": "pune"}))
    except ConfigError as error:
        check("edge.toml" in str(error) or "." in error.field, "the error does not name the setting")
        return
    check(isinstance(settings, Config), "there is no configuration")


def services(data):
    """A file with services, or one with header fields or keys for their origins."""
    text = data.decode(errors="replace")
    for read in (parse_services, parse_origin_headers, parse_s3_keys):
        try:
            read(text, "file")
        except ConfigError as error:
            check(str(error).startswith("file"), "the error does not name the file")


def scenario(data):
    """A scenario of the load tests."""
    try:
        parse_scenario(data.decode(errors="replace"), "match.toml")
    except ConfigError as error:
        check("match.toml" in str(error), "the error does not name the setting")


def networks(data):
    """The table of networks."""
    try:
        table = parse_places(data.decode(errors="replace"), "places")
    except ConfigError as error:
        check(error.field.startswith("places"), "the error does not name the setting")
        return
    table.lookup("10.0.0.1")


def tokens(data):
    """The file with the tokens of the admin port."""
    text = data.decode(errors="replace")
    try:
        callers = parse_tokens(text, "tokens")
    except ConfigError as error:
        check(
            not any(len(word) >= TOKEN_MIN and word in str(error) for word in text.split()),
            "the error contains a token",
        )
        return
    again = "\n".join(f"{caller.role.text} {caller.name} {token}" for token, caller in callers)
    check(parse_tokens(again, "tokens") == callers, "they change if they are written and read again")


def jwks(data):
    """The file with the keys for signed URLs."""
    path = SCRATCH / "keys"
    path.write_bytes(data)
    try:
        check(len(read_keys(str(path))) > 0, "there are no keys")
    except ConfigError as error:
        check(bool(error.hint), "the error has no hint")


def log(data):
    """nginx's access log."""
    path = SCRATCH / "access.log"
    path.write_bytes(b"")
    reader = AccessLog(path)
    counter = LogCounter("edge", lambda sender, _: sender, Locator(RoutingConfig()))
    reader.open()
    try:
        path.write_bytes(data + b"\n")
        counter.count(reader.read_chunk())
        while reader.has_backlog:
            counter.count(reader.read_chunk())
        counter.take_report()
    finally:
        reader.close()
    lines, malformed, _ = reader.take_counts()
    check(
        lines + malformed <= data.count(b"\n") + data.count(b"]") + 1, "there are more lines than in the file"
    )


def cmcd(data):
    """CMCD in queries and headers, and the viewer's name that contains it."""
    text = data.decode(errors="surrogateescape")
    for parsed in (parse(cmcd_argument(text)), parse(text), parse("", [text])):
        again = ",".join(_format(parsed))
        is_ambiguous = parsed.sid.strip() != parsed.sid or not {",", '"'}.isdisjoint(parsed.sid)
        check(parse("", [again]) == parsed or is_ambiguous, "it changes if it is formatted and parsed again")
    check(len(session_id(text, text)) <= SESSION_MAX, "the session id is too long")


def _format(parsed):
    fields = (
        (name, value)
        for name, value in parsed._asdict().items()
        if value not in (None, "") and value is not False
    )
    return [name if value is True else f"{name}={value}" for name, value in fields]


def token(data):
    """A token; the same input as claims with a valid signature; and the check of a URI."""
    text = data.decode(errors="surrogateescape")
    tokens = [text]
    try:
        claims = msgspec.json.decode(data)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        claims = None
    if isinstance(claims, dict):
        tokens.append(create_token(claims, _KEY))
    for encoded in tokens:
        try:
            grant = verify_token(encoded, (_KEY,), _SIGNING)
        except TokenError:
            continue
        check(encoded != text or text.count(".") == 2, "a token without a signature is valid")
        grant.container.allows("https://video.example.com/live/main.m3u8?a=" + "a" * 400)


def uris(data):
    """A URI container and a URI, on separate lines."""
    text, _, uri = data.decode(errors="surrogateescape").partition("\n")
    try:
        container = parse_container(text)
    except ContainerError:
        return
    container.allows(uri)
    if container.covers("https://video.example.com/live/"):
        check(
            container.allows("https://video.example.com/live/7.m4s"),
            "it covers a folder, but not a file in it",
        )


def route_query(data):
    """The query of a routing request."""
    raw = data.decode(errors="surrogateescape")
    mark_as_moved(raw)
    try:
        request = parse_route_request(raw)
    except BadRouteRequestError as error:
        check(str(error), "the error has no message")
        return
    check(request.path.startswith("/") and request.path.isascii(), "the path cannot be sent in a header")
    check(not any(character in request.path for character in "\r\n\0 "), "the path would end the header")


def durable(data):
    """Durable events from operators, as other nodes send them."""
    try:
        event = msgspec.json.decode(data, type=Durable)
    except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
        return
    for order_type in ORDER_TYPES:
        if parsed := order_type.read(event):
            key, body = order_type.write(parsed)
            again = Durable(event.kind, key, event.at, event.origin, event.ttl_s, body)
            check(order_type.read(again) == parsed, "it changes if it is sent again")
            if isinstance(parsed, scheduled.ScheduledEvent):
                parsed.phase(WALL_MS, 600.0)
                parsed.prefetch_round(WALL_MS, 600.0)
            if isinstance(parsed, origin_changes.OriginChange):
                check(origin_changes.change_origins([parsed.server], [parsed]), "no origin is left")
            if isinstance(parsed, cdn_changes.CdnChange):
                cdn_changes.change_cdns([], [parsed])


def _events():
    events = [
        Durable(
            EventKind.OVERRIDE,
            "monsoon/zone/pune",
            5,
            "2",
            60,
            '{"level":2,"until_ms":1795000000000}',
        ),
        Durable(EventKind.OVERRIDE, "origins/live/http://a:80", 5, "2", 60, '{"action":"add","weight":2}'),
        Durable(
            EventKind.OVERRIDE,
            "cdns/b",
            5,
            "2",
            60,
            '{"action":"add","settings":{"url":"https://b","max_mbps":5,"services":["a"]}}',
        ),
        Durable(EventKind.SCHEDULE, "prewarm:pune:/live/main.m3u8", 5, "2", 60, '{"at_ms":1795000000000}'),
        Durable(
            EventKind.SCHEDULE,
            "event:final",
            5,
            "2",
            60,
            '{"at_ms":1,"peak":5,"growth":2,"for_s":60,"paths":["/a"],"zones":{"pune":0.5}}',
        ),
    ]
    return [msgspec.json.encode(event) for event in events]


def _tokens():
    claims = {
        "cdniuc": claim_for_prefix("https://video.example.com/live/"),
        "exp": 2e9,
        "iss": "i",
        "aud": ["edge"],
    }
    return [create_token(claims, _KEY).encode(), msgspec.json.encode(claims)]


def _scenarios():
    return [path.read_bytes() for path in sorted(FOLDER.glob("*.toml")) if path.stat().st_size < 6000]


_JWKS = (
    b'{"keys":[{"kty":"oct","k":"'
    + b"a" * 43
    + b'","kid":"one","alg":"HS256"},{"kty":"OKP","crv":"Ed25519","x":"'
    + b"A" * 43
    + b'"},{"kty":"EC","crv":"P-256","x":"AA","y":"AA"}]}'
)
_CONTAINERS = [
    b"regex:https://video\\.example\\.com/live/.*\nhttps://video.example.com/live/7.m4s",
    b"regex:https?://[^/]+/(a|b)?c{1,3}x+\nhttps://a/bccx",
    b"hash:sha-256;DuAz\nhttps://a",
]
_TOML = (b"[node]\n", b"[[event]]\n", b"= ", b'"""', b"inf", b"nan", b"1979-05-27T07:32:00Z", b"0x", b"true")

TARGETS = (
    Target(
        "config",
        config,
        lambda: [CONFIG],
        8192,
        share=0.04,
        prefixes=(b"", b"a=", b"[node]\nname="),
        dictionary=_TOML,
    ),
    Target(
        "services",
        services,
        lambda: [SERVICES, b"X-Key: a b\nAuthorization: Bearer abc\n"],
        8192,
        share=0.04,
        prefixes=(b"", b"a:", b"[[services]]\nname="),
        dictionary=(b"[[services]]\n", *_TOML),
    ),
    Target(
        "scenario",
        scenario,
        _scenarios,
        8192,
        share=0.03,
        prefixes=(b"", b"a=", b"[[event]]\nkind="),
        dictionary=_TOML,
    ),
    Target(
        "networks",
        networks,
        lambda: [b"# a table\n10.0.0.0/8 pune jio west\n2001:db8::/32,delhi\n"],
        4096,
        share=0.15,
    ),
    Target("jwks", jwks, lambda: [_JWKS], 4096, share=0.2, prefixes=(b"", b'{"keys":[{"kty":"oct","k":"')),
    Target(
        "nginx_log",
        log,
        lambda: [b"\n".join(LINES), *LINES],
        8192,
        share=0.1,
        prefixes=(b"", LINES[0][:-1] + b","),
    ),
    Target(
        "cmcd",
        cmcd,
        lambda: [CMCD, b"a=b&CMCD=" + CMCD.replace(b'"', b"%22")],
        8192,
        share=0.4,
        prefixes=(b"", b"CMCD="),
    ),
    Target("token", token, _tokens, 3200, share=0.1, prefixes=(b"", b"e30.", b'{"cdniuc":"regex:')),
    Target(
        "container",
        uris,
        lambda: list(_CONTAINERS),
        2048,
        prefixes=(b"regex:", b"regex:.*a.*\n", b"regex:[^a]*b.*c\n"),
        share=0.3,
    ),
    Target(
        "route_query",
        route_query,
        lambda: [
            b"path=/live/main.m3u8&zone=mumbai&CMCD=sid%3D%22a%22&edge-moved=1",
            b"path=%2Fa&format=json",
        ],
        4096,
        share=0.8,
        prefixes=(b"", b"path=/", b"edge-moved="),
    ),
    Target("durable", durable, _events, 2048, prefixes=(b"",), share=0.8),
    Target(
        "tokens",
        tokens,
        lambda: [b"# who\nread grafana 0123456789abcdef\npurge cms 0123456789abcdefg\n"],
        2048,
        share=0.3,
    ),
)
