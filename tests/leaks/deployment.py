"""Deployments in which the folder /paid/ of the origin needs a token, and the ways in which viewers ask them."""

import posixpath
import re
import time
import unicodedata
from itertools import product
from typing import NamedTuple
from urllib.parse import quote, unquote

from aiohttp import web
from yarl import URL

from edge.config import TOKEN_FIELD
from edge.http.wrapped_tokens import WRAPPED, unwrap, wrap
from edge.public.signing.container import claim_for_prefix, claim_for_uri
from http_client import fetch
from public.signing.logins import LOGINS, OTHER_FORMS
from public.signing.signer import Signer

HOST = "tv.example.com"
SCALE = 16  # films and their slices are so many times smaller than real ones
FILM_BYTES = (10 << 20) // SCALE
SITE = f"http://{HOST}"
_HOSTED, _PAID = f'hosts = ["{HOST}"]\n', 'paths = ["/paid/"]\nsigning = true\n'


class Layout(NamedTuple):
    services: dict[str, str]
    required_prefixes: str = ""
    format: str = ""  # of the tokens, if they are no JWTs
    session_s: int = 0


LAYOUTS = {
    "prefix": Layout({"tv": ""}, "/paid/"),
    "prefix-and-hosts": Layout({"tv": _HOSTED}, "/paid/"),
    "service": Layout({"paid": _PAID, "tv": ""}),
    "service-and-hosts": Layout({"paid": _PAID, "tv": _HOSTED}),
    "hosted-service": Layout({"paid": _HOSTED + _PAID, "tv": _HOSTED}),
    "other-sites": Layout(
        {
            "paid": _HOSTED + _PAID,
            "tv": "",
            "images": 'hosts = ["img.example.com"]\npaths = ["/free/"]\n',
            "inner": 'hosts = ["inner.example.com"]\norigin_path = "/paid"\n',
        }
    ),
}
_OWN_SERVICE = ("other-sites", "hosted-service", "service")
LAYOUTS |= {
    f"{name}-{form}": LAYOUTS[name]._replace(format=form) for name, form in product(_OWN_SERVICE, LOGINS)
}
LAYOUTS |= {form: LAYOUTS["other-sites"]._replace(format=form) for form in OTHER_FORMS}
LAYOUTS["sessions"] = LAYOUTS["escaped-acl"]._replace(session_s=7200)
_HOSTS = (
    *(HOST, HOST, None, None, HOST.upper(), f"{HOST}:80", f"{HOST}."),
    *(f"{HOST}/paid/a", f"{HOST}/free", "img.example.com", "inner.example.com"),
)
_ENDS = (";.ts", "%3B.ts", "%253B.ts", ";%2Fa%2F", "?a=.ts", "?/a/")  # to match wildcards
_SLASHES = (
    *("%2F", "%2f", "//", "/%2F", ";v=1/", "/./", "/free/../", "/free/..;/", "/free/%2e%2e%2f"),
    *("%252F", "%255C", "./", "%20/", "::$INDEX_ALLOCATION/", "/free/%252e%252e/", "/free/..%20/"),
)
_LETTERS = {"i": "%C4%B1", "s": "%C5%BF", "p": "%EF%BD%90"}  # dotless i, long s, and p in full width


class Deployment:
    """Nodes with random settings. `nodes` is set when they run."""

    def __init__(self, rng, http, folder):
        self.signer = Signer(folder)
        self.login = None  # signs in place of `signer`, if the layout has a format
        self.ends = {}  # by token; with its session
        self.nodes = []
        self._rng, self._http, self._folder = rng, http, folder
        self._scopes, self._session_s = [], 0

    def configure(self, layout, origin_url, rules, tables, paid):
        """Write the services, and return the settings of the nodes."""
        rng, file = self._rng, self._folder / "services.toml"
        services = (
            f'[[services]]\nname = "{name}"\n{text}{rules}\n' for name, text in layout.services.items()
        )
        text = "".join(services).replace("signing = true\n", paid or "signing = true\n")
        if layout.format:
            self.login = (LOGINS | OTHER_FORMS)[layout.format](self._folder)
            self._session_s = layout.session_s
            own = f"{self.login.rules}signing_session_s = {layout.session_s}\n"
            text = text.replace("signing = true\n", own)
        file.write_text(text + tables)
        self._scopes = [f"/{at}{name}" for name in layout.services for at in ("@", "@", "%40")]
        return {
            "cache__origin": origin_url.replace(
                "localhost", rng.choice(["localhost", "localhost", "127.0.0.1"])
            ),
            "cache__services_file": str(file),
            "signing__keys_file": str(self.signer.file),
            "signing__required_prefixes": layout.required_prefixes,
            "routing__trusted_proxies": "127.0.0.1,::1" if paid else "",
            "steering__enabled": rng.choice(["true", "false"]),
            rng.choice(["signing__authority", "steering__server"]): SITE,
            # On a busy machine, these two would refuse viewers.
            "monsoon__enabled": "false",
            "admission__enabled": "false",
        }

    def token(self, prefix, valid_s=3600, **claims):
        return self.token_for(f"{prefix}*", valid_s, **claims)

    def token_for(self, scope, valid_s=3600, **claims):
        """A token for a path in which * is any text. Only a JWT takes the claim `cdniuc` in place of that."""
        end = int(time.time()) + valid_s + len(self.ends)  # CloudFront's tokens differ in nothing else
        if self.login:
            token = self.login.token(scope, site=SITE, exp=end, sub=claims.get("sub"))
        else:
            pattern = "regex:" + re.escape(SITE + scope).replace(r"\*", ".*")
            token = self.signer.token(
                **{"cdniuc": pattern if "*" in scope else claim_for_uri(SITE + scope), "exp": end, **claims}
            )
        self.ends[token] = end + self._session_s
        return token

    def forged_token(self):
        if self.login:
            return type(self.login)(self._folder).token("/*", site=SITE)
        return Signer(self._folder, name="other.json").token(cdniuc=claim_for_prefix(f"{SITE}/"))

    def signed(self, target, token):
        return target + ("&" if "?" in target else "?") + (token if self.login else f"{TOKEN_FIELD}={token}")

    def in_uris(self, token):
        """A token as nodes write it."""
        return wrap(self.login.format, token) if self.login else token

    def has_token(self, text, token):
        """Whether a text has the signature of a token, in any form."""
        text += "".join(unwrap(one[0])[1] for one in WRAPPED.finditer(text))
        return token.partition("&Key")[0][-30:] in text or self.in_uris(token) in text

    def entry(self, path):
        """One of the targets at which players begin."""
        return self._rng.choice([path, path, f"/v1/route{path}", f"/v1/route?path={quote(path)}"])

    def disguise(self, path):
        """Another host and another spelling, which may lead to the same object."""
        rng = self._rng

        def spell(character):
            if character == "/":
                return rng.choice(_SLASHES) if rng.random() < 0.25 else "/"
            escaped = f"%{ord(character):02x}"
            others = (escaped, quote(escaped), character.upper(), _LETTERS.get(character, escaped))
            return rng.choice(others) if rng.random() < 0.06 else character

        if rng.random() < 0.15:
            path = path.removeprefix("/paid")
        scope = rng.choice(self._scopes) if rng.random() < 0.3 else ""
        end = rng.choice(_ENDS) if rng.random() < 0.2 else ""
        return rng.choice(_HOSTS), "/" + "".join(map(spell, (scope + path)[1:])) + end

    def get(self, target, token="", host=HOST, *, as_cookie=False, **fields):
        """Ask any node, and follow redirects to nodes. The node is chosen at once, so that the seed decides."""
        headers = {name.replace("_", "-"): value for name, value in fields.items() if value}
        if token and as_cookie:
            headers["Cookie"] = self.login.cookies(token) if self.login else f"{TOKEN_FIELD}={token}"
        elif token:
            target = self.signed(target, token)
        return self._follow(self._rng.choice(self.nodes).url + target, host, headers)

    async def _follow(self, url, host, headers):
        fields = headers | ({"Host": host} if host else {})
        answer = await fetch(self._http, URL(url, encoded=True), headers=fields, allow_redirects=False)
        location = answer.headers.get("Location", "")
        if location.startswith(tuple(f"{node.url}/" for node in self.nodes)):
            return await self._follow(location, None, headers)
        return answer


def file_at(raw_path):
    """The file that a lenient server finds for a path: Tomcat on Windows, behind a proxy that decodes paths."""
    path = unquote(re.sub(";[^/]*", "", unquote(re.sub(";[^/]*", "", raw_path))))
    path = unicodedata.normalize("NFKC", path).upper().lower().replace("\\", "/")
    path = re.sub(r"(?<=[^/.])[. ]+(?=/)|(?<=\.) +(?=/)", "", re.sub(":[^/]*", "", path))
    return posixpath.normpath(re.sub("/+", "/", path))


def respond_with_range(request, line, size, headers):
    """A body of `size` bytes that repeats a line of 32 bytes, or the requested part of it."""
    headers = {**headers, "Accept-Ranges": "bytes", "Last-Modified": "Mon, 01 Jan 2024 00:00:00 GMT"}
    first, end, _ = request.http_range.indices(size)
    body = (line.encode().ljust(32) * ((end - first) // 32 + 2))[first % 32 :][: end - first]
    if "Range" not in request.headers:
        return web.Response(body=body, headers=headers)
    return web.Response(
        status=206, body=body, headers=headers | {"Content-Range": f"bytes {first}-{end - 1}/{size}"}
    )
