"""The requests that both backends are to answer alike: each rule, for each kind of object, as miss and as hit."""

import itertools
from dataclasses import dataclass, field

from cache.large_files import MIB
from conformance.paid import INDIA, USA
from edge.config import TOKEN_FIELD
from public.signing.logins import LOGINS

SITE, STRANGER, FILMS = "https://www.example.com", "https://other.example.net", "films.example.com"
SERVICES = f"""
[[services]]
name = "free"
paths = ["/free/", "/vod/"]
query = "only n"

[[services]]
name = "films"
hosts = ["{FILMS}"]
response_headers = ["Timing-Allow-Origin: *"]

[[services]]
name = "paid"
paths = ["/paid/"]
signing = true
cors_sites = ["{SITE}"]

[[services]]
name = "india"
paths = ["/india/"]
allow = ["IN"]

[[services]]
name = "both"
paths = ["/both/"]
allow = ["IN"]
signing = true

[[services]]
name = "listed"
paths = ["/listed/"]
cors_sites = ["{SITE}"]

[[services]]
name = "forwarded"
paths = ["/forwarded/"]
forward_headers = ["Origin"]
"""
FILM_BYTES = 8 * MIB + 1000
# The name of each kind of object, and what a player sends with it.
KINDS = {
    "playlist": ("a.m3u8", {}),
    "segment": ("7.m4s", {}),
    "slice": ("film.mp4", {"Range": f"bytes={FILM_BYTES - 100}-"}),
}


@dataclass(frozen=True)
class Rule:
    """What decides about a request.

    In `target` and `fields`, {folder} and {name} stand for the object, and {good}, {expired}, {revoked}, {sealed} and
    {sealed_revoked} for tokens. Below the name of a format, {query}, {cookies} and {value} have one of its tokens.
    """

    name: str
    prefix: str
    status: int  # while the node runs; 200 stands for 206 with a range
    target: str = "{folder}{name}"
    fields: dict = field(default_factory=dict)
    method: str = "GET"
    level: int = 0  # of degradation
    is_purged: bool = False  # after it was stored


def _query(token):
    return f"{{folder}}{{name}}?{TOKEN_FIELD}={token}"


def _mark(token):
    return f"{{folder}}edge-token={token}/{{name}}"


_FROM_SITE, _FROM_STRANGER, _ABROAD = {"Origin": SITE}, {"Origin": STRANGER}, {"X-Forwarded-For": USA}
_REDIRECTED = {"Origin": "null", "Referer": f"{SITE}/match"}
_COOKIE = {"Cookie": f"{TOKEN_FIELD}={{good}}"}
_NEXT_WITH_TOKEN = {"CMCD-Request": f'bl=900,nor=("8.m4s?{TOKEN_FIELD}={{good}}"),su'}
RULES = (
    Rule("no service", "/other/", 200),
    Rule("service by path", "/free/", 200),
    Rule("service by host", "/film/", 200, fields={"Host": FILMS}),
    Rule("HEAD", "/free/", 200, method="HEAD"),
    Rule("POST", "/free/", 405, method="POST"),
    Rule("key without ignored fields", "/free/", 200, "{folder}{name}?t=1&CMCD=br%3D1&_HLS_pathway=a"),
    Rule("token in the query", "/paid/", 200, _query("{good}"), _FROM_SITE),
    Rule("token in query and cookie", "/paid/", 200, _query("{good}"), _COOKIE),
    Rule("token in a cookie", "/paid/", 200, fields=_COOKIE | _FROM_SITE),
    Rule("token in the path", "/paid/", 200, _mark("{sealed}"), _FROM_SITE),
    Rule("token as a parameter", "/paid/", 307, f"{{folder}}{{name}};{TOKEN_FIELD}={{good}}", _FROM_SITE),
    Rule("token for a prefix", "/required/", 200, fields=_COOKIE),
    Rule("no token for a prefix", "/required/", 403),
    Rule("no token", "/paid/", 403, fields=_FROM_SITE),
    Rule("no token, other site", "/paid/", 403, fields=_FROM_STRANGER),
    Rule("no token, other spelling", "/paid/", 403, "/{folder}{name}"),
    Rule("no token, other case", "/PAID/", 403),
    Rule("no token for a prefix, other case", "/Required/", 403),
    Rule("no token, name as on Windows", "/paid./", 403),
    Rule("token in CMCD", "/paid/", 200, _mark("{sealed}"), _NEXT_WITH_TOKEN),
    Rule("expired token", "/paid/", 403, _query("{expired}")),
    Rule("malformed mark", "/paid/", 400, _mark("{good}"), _FROM_SITE),
    Rule("revoked token", "/paid/", 403, _query("{revoked}")),
    Rule("revoked seal", "/paid/", 403, _mark("{sealed_revoked}"), _FROM_SITE),
    *(Rule(f"{one} in the query", f"/{one}/", 200, "{folder}{name}?{query}") for one in LOGINS),
    *(Rule(f"{one} in cookies", f"/{one}/", 200, fields={"Cookie": "{cookies}"}) for one in LOGINS),
    Rule("cat in its header field", "/cat/", 200, fields={"CTA-Common-Access-Token": "{value}"}),
    Rule("no token for a format", "/akamai/", 403),
    Rule("allowed country", "/india/", 200),
    Rule("other country", "/india/", 403, fields=_ABROAD),
    Rule("other country, other case", "/India/", 403, fields=_ABROAD),
    Rule("other country, no token", "/both/", 403, fields=_ABROAD),
    Rule("other country, token", "/both/", 403, _mark("{sealed}"), _ABROAD),
    Rule("allowed country, token", "/both/", 200, _mark("{sealed}")),
    Rule("listed site", "/listed/", 200, fields=_FROM_SITE),
    Rule("other site", "/listed/", 200, fields=_FROM_STRANGER),
    Rule("site after a redirect", "/listed/", 200, fields=_REDIRECTED),
    Rule("site that the origin allows", "/forwarded/", 200, fields=_FROM_SITE),
    Rule("only site of the origin", "/own/", 200, fields=_FROM_SITE),
    Rule("site that the origin does not name", "/own/", 200, fields=_FROM_STRANGER),
    Rule("only site of the origin, no page", "/own/", 200),
    Rule("only site of the origin after a redirect", "/own/", 200, fields=_REDIRECTED),
    Rule("site that the origin refuses", "/forwarded/own/", 200, fields=_FROM_STRANGER),
    Rule("preflight", "/free/", 204, fields={"Access-Control-Request-Headers": "x-a"}, method="OPTIONS"),
    Rule("preflight of a site", "/listed/", 204, "/v1/route{folder}{name}", _FROM_SITE, "OPTIONS"),
    Rule("routed, at a zone address", "/free/", 200, "/v1/route{folder}{name}"),
    Rule("routed, two marks", "/free/", 200, "/v1/route/edge-node=pune/edge-node=pune{folder}{name}"),
    Rule("routed, token", "/paid/", 200, "/v1/route" + _mark("{sealed}"), _FROM_SITE),
    Rule("purge", "/free/", 200, is_purged=True),
    Rule("purge, token", "/paid/", 200, _mark("{sealed}"), is_purged=True),
    Rule("purge, cookie", "/paid/", 200, fields=_COOKIE, is_purged=True),
    Rule("cap", "/free/live/", 200, level=1),
    Rule("cap, token", "/paid/live/", 200, fields=_COOKIE, level=1),
    Rule("live stream while shedding", "/free/live/", 200, level=3),
    Rule("recording", "/vod/", 503, level=3),
    Rule("recording, token", "/paid/vod/", 503, fields=_COOKIE | _FROM_SITE, level=3),
    Rule("recording, no token", "/paid/vod/", 403, level=3),
)


@dataclass(frozen=True, eq=False)
class Row:
    """One request. Its object has a folder of its own, and its viewer a name."""

    rule: Rule
    kind: str
    is_stored: bool
    number: int

    def __str__(self):
        return f"{self.rule.name}: {self.kind}, {'hit' if self.is_stored else 'miss'}"

    @property
    def folder(self):
        return f"{self.rule.prefix}{self.number}/"

    @property
    def is_live_playlist(self):
        return self.kind == "playlist" and "/live/" in self.folder

    @property
    def status(self):
        is_range = (self.rule.status, self.rule.method, self.kind) == (200, "GET", "slice")
        return 206 if is_range else self.rule.status

    def request(self, tokens):
        """Method, target and fields."""
        name, fields = KINDS[self.kind]
        fields = {"User-Agent": str(self), "X-Forwarded-For": INDIA} | fields | self.rule.fields
        target = self.rule.target.format(folder=self.folder, name=name, **tokens)
        return self.rule.method, target, {key: value.format(**tokens) for key, value in fields.items()}

    def storing_request(self, tokens, kind):
        """The request of another viewer, who may get an object of the same folder, and uses the same key."""
        name, fields = KINDS[kind]
        target = _mark("{sealed}") if "{sealed" in self.rule.target else "{folder}{name}"
        if self.rule.name.startswith("routed"):  # nginx stores another variant of a playlist for these
            target = self.rule.target
        own = {key: value for key, value in self.rule.fields.items() if key in ("Host", "Origin")}
        cookies = tokens.get("cookies") or _COOKIE["Cookie"].format(**tokens)
        own |= {"User-Agent": "first", "X-Forwarded-For": INDIA, "Cookie": cookies}
        return "GET", target.format(folder=self.folder, name=name, **tokens), fields | own


ROWS = [Row(*one, number) for number, one in enumerate(itertools.product(RULES, KINDS, (False, True)))]
