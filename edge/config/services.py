"""`[[services]]`: several services in one cluster, each with its own origins and rules.

Their file is a TOML file of its own (`cache.services_file`) or the one with all settings. It is read again while the
node runs, so this module also says in which line a mistake is.

A service with `hosts` has a scope: inside the cluster, its objects have paths that begin with `/@NAME/`. Viewers may
use these paths as well, at any host, as they do after a redirect to a node. Other services need no scope, because the
path alone selects them.
"""

import ipaddress
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from edge.config.country_codes import COUNTRIES
from edge.config.origin_headers import is_reserved
from edge.config.origins import OriginServer, parse_origins
from edge.config.response_headers import parse_response_headers
from edge.config.signing import RFC_9246, TOKEN_FIELD, TOKEN_NAMES, AkamaiOptions, KeysFile, TokenNames
from edge.config.tables import Locate, convert_table, read_tables
from edge.config.values import FieldType, fields_of, setting, settings_class
from edge.model import ConfigError, is_http_url

SERVICES_MAX = 64
SCOPE = "/@"
DEFAULT_CERTIFICATE = "_default"  # that of section public, among the names of services
_NAME_AND_PORT = re.compile(r"[A-Za-z0-9-]{1,63}(\.[A-Za-z0-9-]{1,63})*(:[0-9]+)?")
# What the items of these fields are: their pattern, their name, and an example.
ITEMS = {
    "hosts": (re.compile(r"(\*\.)?[a-z0-9-]+(\.[a-z0-9-]+)*"), "host name in lower case", "*.example.com"),
    # Paths are copied into nginx's configuration.
    "paths": (re.compile(r"/[A-Za-z0-9._~/-]*"), "path prefix", "/live/"),
    "forward_headers": (re.compile(r"[A-Za-z0-9-]+"), "name of a header field", "X-Playback-Session-Id"),
    "cors_sites": (  # also copied there
        re.compile(r"[a-z][a-z0-9-]{0,31}://(\*\.)?[a-z0-9-]{1,63}(\.[a-z0-9-]{1,63}){0,8}(:[0-9]{1,5})?"),
        "site: a scheme and a host in lower case, without a path",
        "https://www.example.com",
    ),
    "ignore_cookies": (re.compile(r"\*|[\w!#$%&'+.^`|~-]+\*?", re.ASCII), "name of a cookie", "AWSALB*"),
}
_NO_NAMES = TokenNames()
_DELIVERY_DIRECTIVES = frozenset({"_HLS_msn", "_HLS_part", "_HLS_skip"})  # low-latency HLS needs them


@settings_class
class Service:
    """One service. Without `hosts` and `paths` it has everything that no other service has."""

    name: str = setting(
        "Name in commands, metrics and paths.",
        pattern=r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$",
        title="a name of up to 63 lower-case letters, digits and hyphens",
        examples=["live"],
    )
    hosts: tuple[str, ...] = setting(
        "Host names whose requests it answers, e.g. live.example.com or *.example.com. Default: every host.",
        default=(),
        max_length=32,
        examples=["live.example.com,*.example.com"],
    )
    paths: tuple[str, ...] = setting(
        "Path prefixes of its objects, e.g. /live/. The longest one wins. Default: every path.",
        default=(),
        max_length=32,
        examples=["/live/"],
    )
    origins: tuple[str, ...] = setting(
        "Its origins, as in cache.origins. Default: those of section cache.",
        default=(),
        max_length=16,
        examples=["http://10.0.0.8:80"],
    )
    origin_path: str = setting(
        "Put before the path of each request to the origin, e.g. /out/v1/ch1.",
        default="",
        max_length=512,
        pattern=r"^(/[A-Za-z0-9._~!$&'()*+,;=:@%-]+)*$",
        title="a path without a slash at its end",
        examples=["/out/v1/ch1"],
    )
    origin_host: str = setting(
        "Host name that the origin is asked for, which is also the name in its certificate. Default: the one "
        "in its URL.",
        default="",
        pattern=r"^([A-Za-z0-9.-]{1,253}(:[0-9]{1,5})?)?$",
        title="a host name",
        examples=["packager.internal"],
    )
    origin_headers_file: str = setting(
        "File with header fields of each request to the origin, such as credentials, one `Name: value` per "
        "line. Reloaded when it changes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/headers.txt"],
    )
    s3_keys_file: str = setting(
        "File with the keys for its origins that are buckets. Reloaded when it changes. Default: "
        "cache.s3_keys_file.",
        default="",
        max_length=1024,
        examples=["/etc/edge/s3-keys"],
    )
    query: str = setting(
        "Fields of the query that name an object, and that the origin gets: all, none, only a,b or except "
        "a,b.",
        default="all",
        max_length=1024,
        pattern=r"^(all|none|(only|except) +[A-Za-z0-9_.~-]+( *, *[A-Za-z0-9_.~-]+)*)$",
        title="all, none, only a,b or except a,b",
        examples=["only quality,lang"],
    )
    forward_headers: tuple[str, ...] = setting(
        "Header fields of the viewer's request that the origin gets. Viewers share a response unless it is "
        "private or names them in Vary.",
        default=(),
        max_length=16,
        examples=["X-Playback-Session-Id"],
    )
    redirects: Literal["pass", "follow"] = setting(
        "Whether viewers get the origin's redirects (pass), or the object they lead to (follow).",
        default="pass",
    )
    ttl_min_s: float = setting(
        "Shortest lifetime of a response, whatever the origin says, seconds.", default=0, ge=0, le=31_536_000
    )
    ttl_max_s: float = setting(
        "Longest lifetime of a response, whatever the origin says, seconds.",
        default=31_536_000,
        ge=0,
        le=31_536_000,
    )
    signing: bool = setting(
        "Whether viewers need a token in the URL (true or false). Requires signing_keys_file. Only an "
        "explicit false opens paths that needed a token before, or that need one in another service.",
        default=False,
    )
    signing_keys_file: str = setting(
        "File with the keys that verify its tokens: JWKS, or as signing_format needs them. Reloaded when it "
        "changes. Default: signing.keys_file.",
        default="",
        max_length=1024,
        examples=["/etc/edge/signing.jwks"],
    )
    signing_format: Literal["rfc9246", "akamai", "cloudfront", "cat"] = setting(
        "Format of its tokens: JWT (rfc9246), EdgeAuth (akamai), signed URLs and cookies (cloudfront), or "
        "Common Access Token (cat).",
        default=RFC_9246,
    )
    signing_token_name: str = setting(
        "With akamai or cat: name of the token in queries and cookies. Default: the usual ones of the format.",
        default="",
        pattern=r"^[A-Za-z0-9_-]{0,64}$",
        title="a name of up to 64 letters, digits, hyphens and underscores",
        examples=["hdnea"],
    )
    signing_session_s: int = setting(
        "With akamai: how long a session that began with a valid token goes on after the token has expired, "
        "seconds.",
        default=0,
        ge=0,
        le=86_400,
    )
    signing_ignore_data: bool = setting(
        "With akamai: whether only the field id names a subscriber, because viewers have the same data (true "
        "or false).",
        default=False,
    )
    allow: tuple[str, ...] = setting(
        "Countries (ISO 3166-1) and networks from which it may be watched. Default: all that deny does not list. Only "
        "an explicit empty list opens paths that were restricted before, or are in another service.",
        default=(),
        max_length=4096,
        examples=["IN,203.0.113.0/24"],
    )
    deny: tuple[str, ...] = setting(
        "Countries and networks from which it may not be watched. A network goes before a country, and a "
        "smaller network before a larger one.",
        default=(),
        max_length=4096,
        examples=["198.51.100.0/24"],
    )
    cors_sites: tuple[str, ...] = setting(
        "Sites whose pages may read its objects, also with cookies, e.g. https://www.example.com or "
        "https://*.example.com. Default: all, without cookies.",
        default=(),
        max_length=32,
        examples=["https://www.example.com"],
    )
    response_headers: tuple[str, ...] = setting(
        "Header fields that viewers get with its objects, each `Name: value`. They replace those of the "
        "origin; an empty value removes one.",
        default=(),
        max_length=16,
        examples=["Timing-Allow-Origin: *"],
    )
    ignore_cookies: tuple[str, ...] = setting(
        "Cookies of the origin that are dropped, so that its responses can be stored, such as those of a load "
        "balancer. A name may end with *.",
        default=(),
        max_length=16,
        examples=["AWSALB*"],
    )
    tls_cert_file: str = setting(
        "Certificate for its hosts, PEM, with its intermediates. Reloaded when it changes. Default: "
        "public.tls_cert_file, which is required in any case.",
        default="",
        max_length=1024,
        examples=["/etc/edge/live/tls.crt"],
    )
    tls_key_file: str = setting(
        "Key of that certificate, PEM without a password.",
        default="",
        max_length=1024,
        examples=["/etc/edge/live/tls.key"],
    )
    steering: bool = setting(
        "Whether its playlists get content steering, if steering is on (true or false).", default=True
    )
    prewarm: bool = setting(
        "Whether its popular objects are prefetched, if prewarm.enabled (true or false).", default=True
    )

    @property
    def prefixes(self) -> tuple[str, ...]:
        """Its `paths`, or the prefix of all paths."""
        return self.paths or ("/",)

    @property
    def keys_file(self) -> KeysFile:
        """That of its tokens, if its paths need any."""
        options = AkamaiOptions(self.signing_session_s, self.signing_ignore_data)
        return KeysFile(self.signing_keys_file, self.signing_format, options) if self.signing else KeysFile()

    @property
    def token_names(self) -> TokenNames:
        """Where its viewers send their tokens; none for RFC 9246, whose name counts in all services."""
        usual = TOKEN_NAMES.get(self.signing_format, _NO_NAMES)
        own = (self.signing_token_name,)
        return TokenNames(own, own, usual.header) if self.signing_token_name else usual

    @property
    def query_rule(self) -> str:
        """`query`, changed so that it leaves out the fields of tokens."""
        names = ",".join(self.token_names.fields)
        if not names or QueryRule.parse(self.query).keeps_named:
            return self.query
        return f"except {names}" if self.query == "all" else f"{self.query},{names}"

    @property
    def is_restricted(self) -> bool:
        """Whether it excludes some countries or networks."""
        return bool(self.allow or self.deny)

    @property
    def scope(self) -> str:
        """What its paths begin with inside the cluster: `/@NAME`, or nothing if the path alone selects it."""
        return f"{SCOPE}{self.name}" if self.hosts else ""


class QueryRule(NamedTuple):
    """Which fields of a query name an object."""

    names: frozenset[str]
    keeps_named: bool  # True: only these; False: all others

    @classmethod
    def parse(cls, rule: str) -> QueryRule:
        """The rule of a valid `Service.query`."""
        word, _, names = rule.partition(" ")
        listed = frozenset(name.strip() for name in names.split(",") if name.strip())
        if word in ("only", "none"):
            return cls(listed | _DELIVERY_DIRECTIVES, keeps_named=True)
        return cls(listed, keeps_named=False)

    def apply(self, query: str) -> str:
        """The fields of a raw query that the rule keeps, in their order."""
        if not self.names and not self.keeps_named:
            return query
        kept = [
            part for part in query.split("&") if (part.partition("=")[0] in self.names) == self.keeps_named
        ]
        return "&".join(kept)


class Resolved(NamedTuple):
    """The service of a request."""

    service: Service | None  # None: no service has it, so the settings of section cache apply
    path: str  # inside the cluster


@dataclass(frozen=True, slots=True)
class ServiceTable:
    """All services, and which of them answers a request."""

    services: tuple[Service, ...] = ()
    default_origins: tuple[OriginServer, ...] = ()  # in place of those of section cache; empty: as configured
    unsigned: frozenset[str] = frozenset()  # names of the services that say `signing = false` explicitly
    unrestricted: frozenset[str] = frozenset()  # and of those whose `allow` or `deny` is explicitly empty
    _by_name: Mapping[str, Service] = field(init=False)
    # The longest first, then those with hosts.
    _by_prefix: tuple[tuple[str, Service], ...] = field(init=False)

    def __post_init__(self) -> None:
        def order(pair: tuple[str, Service]) -> tuple[int, bool, bool, str]:
            prefix, service = pair
            has_wildcard = any(host.startswith("*") for host in service.hosts)
            return -len(prefix), not service.hosts, has_wildcard, service.name

        pairs = [(prefix, service) for service in self.services for prefix in service.prefixes]
        object.__setattr__(self, "_by_name", {service.name: service for service in self.services})
        object.__setattr__(self, "_by_prefix", tuple(sorted(pairs, key=order)))

    @property
    def certificate_owners(self) -> dict[str, str]:
        """By host, as services give it: the name of one that has a certificate for it."""
        return {
            host: service.name for service in self.services if service.tls_cert_file for host in service.hosts
        }

    def named(self, name: str) -> Service | None:
        """The service with this name."""
        return self._by_name.get(name)

    def resolve(self, host: str, path: str) -> Resolved:
        """The service of a viewer's request; `host` is its Host field, `path` its raw path."""
        if not self.services:
            return Resolved(None, path)
        if path.startswith(SCOPE) and (service := self.of_path(path)) and service.hosts:
            return Resolved(service, path)
        name = host.lower().rpartition(":")[0] if _has_port(host) else host.lower()
        for prefix, service in self._by_prefix:
            if path.startswith(prefix) and answers_host(service, name):
                return Resolved(service, service.scope + path)
        return Resolved(None, path)

    def of_host(self, name: str) -> list[tuple[str, Service]]:
        """The path prefixes of the services that answer a host name, in the order in which `resolve` compares them."""
        return [(prefix, service) for prefix, service in self._by_prefix if answers_host(service, name)]

    def publishes(self, path: str) -> bool:
        """Whether a path inside the cluster may be served. A scope leads only to the `paths` of its service."""
        service = self.of_path(path) if path.startswith(SCOPE) else None
        return service is None or path.removeprefix(service.scope).startswith(service.prefixes)

    def of_path(self, path: str) -> Service | None:
        """The service of a path inside the cluster, such as a cache key."""
        if path.startswith(SCOPE):
            service = self._by_name.get(path[len(SCOPE) :].partition("/")[0])
            if service and service.hosts:
                return service
        for prefix, service in self._by_prefix:
            if not service.hosts and path.startswith(prefix):
                return service
        return None


def answers_host(service: Service, host: str) -> bool:
    """Whether a service answers requests for a host name without port."""
    return not service.hosts or any(matches_host(pattern, host) for pattern in service.hosts)


def matches_host(pattern: str, host: str) -> bool:
    """Whether a host name without port matches a name such as live.example.com or *.example.com."""
    return host.endswith(pattern[1:]) if pattern.startswith("*.") else host == pattern


def service_fields() -> list[FieldType]:
    """All settings of a service."""
    return fields_of(Service, "services")


def parse_services(text: str, where: str) -> ServiceTable:
    """The services in the text of a TOML file, which is named `where`. Its other tables are ignored.

    Raises:
        ConfigError: the text is not TOML, or a service is invalid. The message has the line.
    """
    services: list[Service] = []
    unsigned = set()
    unrestricted = set()
    for values, locate in read_tables(text, where, "services", SERVICES_MAX):
        service = Service(**convert_table(service_fields(), values, locate))
        _check(service, services, locate)
        services.append(service)
        if "signing" not in values and service.signing_format != RFC_9246:
            raise ConfigError(locate("signing_format"), "alone protects nothing", "add signing = true")
        if "signing" in values and not service.signing:
            unsigned.add(service.name)
        if ("allow" in values or "deny" in values) and not service.is_restricted:
            unrestricted.add(service.name)
    return ServiceTable(tuple(services), unsigned=frozenset(unsigned), unrestricted=frozenset(unrestricted))


def service_origins(service: Service, default: tuple[OriginServer, ...]) -> tuple[OriginServer, ...]:
    """The parsed origins of a valid service; `default` are those of section cache."""
    return parse_origins("", service.origins) if service.origins else default


def _check(service: Service, earlier: list[Service], locate: Locate) -> None:
    """Check what depends on other fields or other services."""
    if any(other.name == service.name for other in earlier):
        raise ConfigError(locate("name"), f"{service.name} is used twice", "give each service its own name")
    for field_name, (pattern, kind, example) in ITEMS.items():
        for value in getattr(service, field_name):
            if not pattern.fullmatch(value):
                raise ConfigError(locate(field_name), f"{value!r} is not a {kind}", f"use e.g. {example}")
    if service.origin_host and not (
        is_http_url(f"http://{service.origin_host}") and _NAME_AND_PORT.fullmatch(service.origin_host)
    ):
        raise ConfigError(
            locate("origin_host"), f"{service.origin_host} is not a host name", "use e.g. packager.internal"
        )
    if reserved := [name for name in service.forward_headers if is_reserved(name)]:
        raise ConfigError(
            locate("forward_headers"), f"{reserved[0]} is set by the cache itself", "leave it out"
        )
    if service.origins:
        try:
            parse_origins("", service.origins)
        except ConfigError as error:
            raise ConfigError(locate("origins"), error.problem, error.hint) from None
    _check_signing(service, locate)
    _check_places(service, locate)
    _check_certificate(service, earlier, locate)
    _check_headers(service, locate)
    if service.ttl_min_s > service.ttl_max_s:
        raise ConfigError(locate("ttl_min_s"), "is above ttl_max_s", "make it the smaller one")
    for other in earlier:
        if not _overlap(service.hosts, other.hosts):
            continue
        if same := sorted(set(service.prefixes) & set(other.prefixes)):
            problem = f"{other.name} has the same hosts and the path {same[0]}"
            raise ConfigError(locate("paths"), problem, "change one of them")


def _check_signing(service: Service, locate: Locate) -> None:
    form = service.signing_format
    name = service.signing_token_name
    rule = QueryRule.parse(service.query)
    if service.signing and form != RFC_9246 and not service.signing_keys_file:
        raise ConfigError(locate("signing_format"), f"{form} needs keys of its own", "set signing_keys_file")
    if name and (name == TOKEN_FIELD or form not in TOKEN_NAMES or TOKEN_NAMES[form].has_parts):
        raise ConfigError(locate("signing_token_name"), f"cannot be {name} with {form}", "leave it out")
    for option in ("signing_session_s", "signing_ignore_data"):
        if getattr(service, option) and form != "akamai":
            raise ConfigError(
                locate(option), f"is only for the format akamai, not for {form}", "leave it out"
            )
    if rule.keeps_named and (kept := sorted(rule.names.intersection(service.token_names.fields))):
        raise ConfigError(
            locate("query"), f"would put the token's {kept[0]} into cache keys", "leave that field out"
        )


def _check_certificate(service: Service, earlier: list[Service], locate: Locate) -> None:
    if not (service.tls_cert_file or service.tls_key_file):
        return
    for name in ("tls_cert_file", "tls_key_file", "hosts"):
        if not getattr(service, name):
            raise ConfigError(
                locate(name), "is not set", "a certificate needs tls_cert_file, tls_key_file and hosts"
            )
    for other in earlier:
        same = sorted(set(service.hosts) & set(other.hosts))
        if same and other.tls_cert_file not in ("", service.tls_cert_file):
            problem = f"{other.name} has another certificate for {same[0]}"
            raise ConfigError(locate("tls_cert_file"), problem, "use the same file in both")


def _check_headers(service: Service, locate: Locate) -> None:
    parse_response_headers(service.response_headers, locate("response_headers"))
    for site in service.cors_sites:
        if site.endswith(":443" if site.startswith("https:") else ":80"):
            hint = f"use {site.rpartition(':')[0]}, as browsers do"
            raise ConfigError(locate("cors_sites"), f"{site} has the default port", hint)


def _check_places(service: Service, locate: Locate) -> None:
    listed: dict[str, str] = {}  # the field that has each entry
    for name in ("allow", "deny"):
        for entry in getattr(service, name):
            try:
                normal = entry.upper() if entry.upper() in COUNTRIES else str(ipaddress.ip_network(entry))
            except ValueError as error:
                hint = "use codes of ISO 3166-1 such as IN or GB, and networks such as 203.0.113.0/24"
                if "host bits" in str(error):
                    hint = f"use {ipaddress.ip_network(entry, strict=False)} or a longer prefix"
                raise ConfigError(
                    locate(name), f"{entry!r} is neither a country nor a network", hint
                ) from None
            if listed.setdefault(normal, name) != name:
                raise ConfigError(locate(name), f"{entry} is in allow as well", "remove it from one of them")


def _overlap(hosts: tuple[str, ...], others: tuple[str, ...]) -> bool:
    return bool(set(hosts) & set(others)) or not (hosts or others)


def _has_port(host: str) -> bool:
    return host.rpartition(":")[2].isdigit() and not host.endswith("]")
