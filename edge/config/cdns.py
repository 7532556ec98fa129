"""`[[cdns]]` in the services file: other CDNs, to which nodes redirect viewers, for example when they are full."""

from typing import Literal

from yarl import URL

from edge.config.tables import Locate, convert_table, read_tables
from edge.config.urls import explain_url
from edge.config.values import FieldType, fields_of, setting, settings_class
from edge.model import ConfigError, is_http_url

CDNS_MAX = 16


@settings_class
class Cdn:
    """One other CDN."""

    name: str = setting(
        "Name in commands, metrics and steering manifests.",
        pattern=r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$",
        title="a name of up to 63 lower-case letters, digits and hyphens",
        examples=["backup"],
    )
    url: str = setting(
        "Its URL. The path that viewers use at the nodes is put after it.",
        max_length=512,
        title="an HTTP URL",
        examples=["https://cdn.example.com"],
    )
    role: Literal["overflow", "failover", "share"] = setting(
        "Which new sessions it gets: those for which no node has room (overflow), those for which no node is "
        "available (failover), or always a part of all (share).",
        default="overflow",
    )
    percent: float = setting(
        "With role share: percentage of new sessions that it gets.", default=0, ge=0, le=100
    )
    max_mbps: int = setting(
        "Most traffic of all its viewers together, Mbit/s. All nodes of the cluster share it. 0: no bound.",
        default=0,
        ge=0,
        le=1_000_000_000,
    )
    viewer_kbps: int = setting(
        "Traffic of one viewer, by which max_mbps limits their number, kbit/s.",
        default=5000,
        ge=1,
        le=1_000_000,
    )
    session_s: int = setting(
        "Time for which a redirected viewer counts towards max_mbps, seconds. Use at least the mean length of "
        "a session.",
        default=3600,
        ge=60,
        le=86_400,
    )
    services: tuple[str, ...] = setting(
        "Names of the services whose viewers it gets. Default: every service.",
        default=(),
        max_length=64,
        examples=["live"],
    )
    check_path: str = setting(
        "Path that is requested to check its health, e.g. /health. Default: it is not checked.",
        default="",
        max_length=512,
        pattern=r"^(/[\x21-\x7e]*)?$",
        title="an absolute path",
        examples=["/health"],
    )
    check_s: float = setting("Time between two health checks, seconds.", default=5, ge=1, le=3600)
    check_timeout_s: float = setting(
        "Time after which a health check has failed, seconds.", default=3, ge=0.1, le=60
    )
    checks_access: bool = setting(
        "Whether it checks viewers' tokens, countries and networks itself. Without this or signing, it gets "
        "no viewers of streams that need a token or are restricted.",
        default=False,
    )
    signing: Literal["none", "cloudfront", "akamai", "rfc9246", "rfc9246-path"] = setting(
        "Token that its URLs get: none, a signed policy (cloudfront), EdgeAuth (akamai), or URI signing in "
        "the query (rfc9246) or in the path (rfc9246-path), where segments get it too.",
        default="none",
    )
    signing_key_file: str = setting(
        "File with the key of these tokens: a private RSA key in PEM (cloudfront), hexadecimal digits "
        "(akamai) or a JWKS (rfc9246). Reloaded when it changes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/cdn.pem"],
    )
    signing_key_id: str = setting(
        "With cloudfront: id of the public key there.",
        default="",
        max_length=128,
        pattern=r"^[A-Za-z0-9_-]*$",
        title="letters and digits",
        examples=["K2JCJMDEHXQW5F"],
    )
    signing_ttl_s: int = setting(
        "How long signed URLs are valid, seconds.", default=14_400, ge=60, le=604_800
    )
    purge: Literal["none", "http", "fastly", "external"] = setting(
        "How purges reach it: as PURGE requests (http), by Fastly's API (fastly), or not through the nodes, "
        "because you purge it yourself (external). With none, each purge is reported as missing there.",
        default="none",
    )
    purge_url: str = setting(
        "Where purges are sent. Default: url, or Fastly's API.",
        default="",
        max_length=512,
        title="an HTTP URL",
        examples=["https://purge.example.com"],
    )
    purge_token_file: str = setting(
        "File with the token for purges. Reloaded when it changes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/cdn.token"],
    )
    purge_covers: tuple[str, ...] = setting(
        "What its purges are known to remove: a path with all its queries (queries), all below PURGE /folder/* "
        "(prefixes), all that nodes know by a tag (tags). Other such purges are sent, and reported as partial.",
        default=(),
        max_length=3,
        examples=["queries,prefixes"],
    )
    fastly_service: str = setting(
        "With fastly: id of the service there. Purges by tag or prefix need it.",
        default="",
        max_length=64,
        pattern=r"^[A-Za-z0-9]*$",
        title="letters and digits",
        examples=["SU1Z0isxPaozGVKXdv0eY"],
    )

    @property
    def protects(self) -> bool:
        """Whether it refuses viewers who may not have a stream."""
        return self.checks_access or self.signing != "none"

    def serves(self, service: str) -> bool:
        """Whether it gets viewers of a service; `service` is empty if none has the request."""
        return not self.services or service in self.services


def cdn_fields() -> list[FieldType]:
    """All settings of a CDN."""
    return fields_of(Cdn, "cdns")


def parse_cdns(text: str, where: str, services: frozenset[str] = frozenset()) -> tuple[Cdn, ...]:
    """The CDNs in the text of a TOML file, which is named `where`. Its other tables are ignored.

    `services` are the names of the services in the same file.

    Raises:
        ConfigError: the text is not TOML, or a CDN is invalid. The message has the line.
    """
    cdns: list[Cdn] = []
    for values, locate in read_tables(text, where, "cdns", CDNS_MAX):
        cdn = Cdn(**convert_table(cdn_fields(), values, locate))
        check_cdn(cdn, locate)
        if any(other.name == cdn.name for other in cdns):
            raise ConfigError(locate("name"), f"{cdn.name} is used twice", "give each CDN its own name")
        if unknown := sorted(set(cdn.services) - services):
            known = ", ".join(sorted(services)) or "none"
            raise ConfigError(locate("services"), f"no service is named {unknown[0]}", f"known are: {known}")
        cdns.append(cdn)
    return tuple(cdns)


def check_cdn(cdn: Cdn, locate: Locate) -> None:
    """Check what depends on other fields.

    Raises:
        ConfigError: they do not fit together. `locate` names them.
    """
    for name, url in (("url", cdn.url), ("purge_url", cdn.purge_url)):
        if (url or name == "url") and not _is_plain_url(url):
            kind = "a URL without password and query"
            hint = "use e.g. https://cdn.example.com"
            raise ConfigError(locate(name), *explain_url(url, kind, hint, path_allowed=True))
    if (cdn.role == "share") != (cdn.percent > 0):
        raise ConfigError(
            locate("percent"), f"is {cdn.percent:g} with role {cdn.role}", 'set it only with role = "share"'
        )
    if (cdn.signing == "none") == bool(cdn.signing_key_file):
        raise ConfigError(
            locate("signing_key_file"), f"does not fit signing = {cdn.signing!r}", "set both or none"
        )
    if (cdn.signing == "cloudfront") != bool(cdn.signing_key_id):
        raise ConfigError(
            locate("signing_key_id"),
            f"does not fit signing = {cdn.signing!r}",
            'set it only with signing = "cloudfront"',
        )
    if unknown := sorted(set(cdn.purge_covers) - {"queries", "prefixes", "tags"}):
        raise ConfigError(
            locate("purge_covers"), f"{unknown[0]!r} is unknown", "use queries, prefixes and tags"
        )
    if cdn.purge == "fastly" and not cdn.purge_token_file:
        raise ConfigError(locate("purge_token_file"), "is not set", "Fastly's API needs a token")


def _is_plain_url(url: str) -> bool:
    """Whether a URL has neither credentials, nor query, nor fragment, which could not be followed by a path."""
    if not is_http_url(url):
        return False
    parsed = URL(url)
    return not (parsed.user or parsed.password or "?" in url or "#" in url)
