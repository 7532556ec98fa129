"""Rules between settings, e.g. that a port that others can reach needs a key or a token."""

import ipaddress
import re

from edge.config.cache import DEFAULT_ORIGIN
from edge.config.dns import address_tags, check_dns
from edge.config.origins import FIELD as ORIGINS
from edge.config.origins import parse_origins
from edge.config.sections import Config
from edge.config.urls import explain_url
from edge.model import TAGS_MAX, Address, ConfigError, is_http_url, is_ip_address

# These are copied into nginx's configuration unquoted.
_PREFIX = re.compile(r"/[A-Za-z0-9._~/-]+")
_FILE = re.compile(r"/[A-Za-z0-9._/+@-]+")
_ORDERED = (  # of each pair, the first may not exceed the second
    ("gossip", "reconnect_min_s", "reconnect_max_s"),
    ("gossip", "tick_min_s", "tick_max_s"),
    ("gossip", "probe_period_s", "probe_period_quiet_s"),
    ("origin", "pause_min_s", "pause_max_s"),
)


def check(config: Config) -> None:
    """Check settings that depend on each other.

    Raises:
        ConfigError: two settings contradict each other, or a required one is missing.
    """
    _check_addresses(config)
    _check_urls(config)
    check_dns(config.dns)
    _check_tags(config)
    _check_tls(config)
    if config.cache.backend == "nginx":
        _check_nginx(config)
    _check_secrets(config)
    _check_origins(config)
    _check_signing(config)
    _check_quality(config)
    for section, lower, higher in _ORDERED:
        settings = getattr(config, section)
        if getattr(settings, lower) > getattr(settings, higher):
            raise ConfigError(f"{section}.{lower}", f"is above {section}.{higher}", "make it the smaller one")


def _check_addresses(config: Config) -> None:
    gossip = config.gossip
    public = config.public
    admin = config.admin
    for field, bind, advertise, example in (
        ("gossip.bind", gossip.bind, gossip.advertise, "10.0.0.7:7700"),
        ("gossip.backup_bind", gossip.backup_bind, gossip.backup_advertise, "10.9.0.7:7709"),
        ("public.bind", public.bind, public.advertise, "http://10.0.0.7:7780"),
        ("admin.bind", admin.bind, admin.advertise, "http://10.0.0.7:7701"),
    ):
        advertise_field = field.replace("bind", "advertise")
        if bind and _is_wildcard(Address.parse(bind, field).host) and not advertise:
            hint = f"set the address that others use, e.g. {example}"
            raise ConfigError(advertise_field, f"is needed when {field} is {bind}", hint)
        if advertise and field.startswith("gossip."):
            Address.parse(advertise, advertise_field)
    if gossip.backup_advertise and not gossip.backup_bind:
        raise ConfigError("gossip.backup_advertise", "is given without gossip.backup_bind", "set both")
    if public.proxy_protocol_bind:
        if not Address.parse(public.proxy_protocol_bind, "public.proxy_protocol_bind").port:
            raise ConfigError(
                "public.proxy_protocol_bind", "has port 0", "choose the port that load balancers use"
            )
        if not config.routing.trusted_proxies:
            hint = "list the networks of the load balancers, e.g. 10.0.0.0/8"
            raise ConfigError("routing.trusted_proxies", "is needed with public.proxy_protocol_bind", hint)
    if public.agent_bind:
        Address.parse(public.agent_bind, "public.agent_bind")
    for index, seed in enumerate(gossip.seeds):
        Address.parse(seed, f"gossip.seeds[{index}]")


def _check_urls(config: Config) -> None:
    for field, url, example in (
        ("public.advertise", config.public.advertise, "http://10.0.0.7:7780 or http://[2001:db8::7]:7780"),
        ("public.peer_advertise", config.public.peer_advertise, "http://10.0.0.7:7780"),
        ("public.zone_advertise", config.public.zone_advertise, "https://pune.cdn.example.com"),
        ("admin.advertise", config.admin.advertise, "http://10.0.0.7:7701 or http://[2001:db8::7]:7701"),
        ("cache.origin", config.cache.origin, "http://10.0.0.8:7790 or http://[2001:db8::8]:7790"),
        ("steering.server", config.steering.server, "https://video.example.com"),
        ("signing.authority", config.signing.authority, "https://video.example.com"),
        ("tracing.endpoint", config.tracing.endpoint.partition("?")[0], "http://127.0.0.1:4318"),
    ):
        if url and not is_http_url(url):
            hint = f"use e.g. {example}"
            raise ConfigError(field, *explain_url(url, "a valid URL", hint, path_allowed=True))
    if config.public.zone_advertise:
        _check_zone_address(config)


def _check_tags(config: Config) -> None:
    """A member has `TAGS_MAX` tags. One names the version of the protocol, and some carry settings."""
    public = config.public
    of_settings = (
        bool(public.peer_advertise) + bool(public.zone_advertise) + len(address_tags(config.dns, public))
    )
    tags_max = TAGS_MAX - 1 - of_settings
    if (count := len(config.node.tags)) > tags_max:
        hint = f"use at most {tags_max}, because the node's addresses take the others"
        raise ConfigError("node.tags", f"has {count} labels", hint)


def _check_zone_address(config: Config) -> None:
    public = config.public
    field = "public.zone_advertise"
    urls = (public.advertise, public.zone_advertise)
    own, of_zone = (url.partition("://")[2].partition("/")[2].rstrip("/") for url in urls)
    if own != of_zone:
        problem = f"has the path /{of_zone}, but public.advertise has /{own}"
        raise ConfigError(field, problem, "give both the same path prefix, or none")


def _check_tls(config: Config) -> None:
    for section, settings in (("public", config.public), ("admin", config.admin)):
        for given, missing in (("tls_cert_file", "tls_key_file"), ("tls_key_file", "tls_cert_file")):
            if getattr(settings, given) and not getattr(settings, missing):
                raise ConfigError(
                    f"{section}.{missing}", f"is needed with {section}.{given}", "set both or neither"
                )
        if settings.tls_cert_file and settings.advertise.startswith("http://"):
            problem = f"is an http:// URL, but {section}.tls_cert_file is set"
            raise ConfigError(f"{section}.advertise", problem, "use https://")
    if config.admin.tls_client_ca_file and not config.admin.tls_cert_file:
        problem = "is given without admin.tls_cert_file"
        raise ConfigError("admin.tls_client_ca_file", problem, "client certificates require TLS")


def _check_nginx(config: Config) -> None:
    """Addresses must be known before nginx starts, and only nginx may reach the node's ports behind it."""
    nginx = config.nginx
    if not nginx.folder:
        raise ConfigError(
            "nginx.folder", "is needed with cache.backend = nginx", "name a folder on this node"
        )
    for field in ("tls_cert_file", "tls_key_file"):
        if (path := getattr(config.public, field)) and not _FILE.fullmatch(path):
            hint = "use an absolute path of letters, digits and ._/+@-"
            raise ConfigError(f"public.{field}", f"{path!r} cannot be used in nginx's configuration", hint)
    if nginx.tls_tickets and not config.public.tls_cert_file:
        hint = "set public.tls_cert_file and public.tls_key_file, or turn tickets on where TLS ends"
        raise ConfigError("nginx.tls_tickets", "needs a certificate", hint)
    if nginx.http3 and not config.public.tls_cert_file:
        hint = "set public.tls_cert_file and public.tls_key_file, since HTTP/3 is always encrypted"
        raise ConfigError("nginx.http3", "needs a certificate", hint)
    for field, bind in (
        ("public.bind", config.public.bind),
        ("nginx.bind", nginx.bind),
        ("nginx.status_bind", nginx.status_bind),
    ):
        address = Address.parse(bind, field)
        if not address.port:
            raise ConfigError(field, "has port 0", "choose a port, since cache.backend = nginx")
        if field != "public.bind" and not is_loopback(address.host):
            raise ConfigError(field, f"{bind} is open to others", "bind it to 127.0.0.1 or [::1]")
    for index, prefix in enumerate(nginx.recorded):
        _check_prefix(prefix, f"nginx.recorded[{index}]", "/vod/")


def _check_secrets(config: Config) -> None:
    gossip = config.gossip
    admin = config.admin
    for field, bind in (("gossip.bind", gossip.bind), ("gossip.backup_bind", gossip.backup_bind)):
        if bind and not gossip.keys_file and not is_loopback(Address.parse(bind, field).host):
            hint = "create a file with `edge keygen --to keys`, and use it on all nodes"
            raise ConfigError("gossip.keys_file", f"is needed when {field} is {bind}", hint)
    has_tokens = admin.token_file or admin.tokens_file
    if not has_tokens and not is_loopback(Address.parse(admin.bind, "admin.bind").host):
        hint = "put a long random string into a file of mode 0600"
        raise ConfigError("admin.token_file", f"is needed when admin.bind is {admin.bind}", hint)


def _check_origins(config: Config) -> None:
    cache = config.cache
    parse_origins(cache.origin, cache.origins)
    if cache.origins and cache.origin != DEFAULT_ORIGIN:
        raise ConfigError(ORIGINS, "is set together with cache.origin", "move that origin into the list")
    if cache.shield_zone and not cache.peer_fill:
        raise ConfigError("cache.shield_zone", "is set, but cache.peer_fill is false", "remove one of them")


def _check_signing(config: Config) -> None:
    signing = config.signing
    has_both = bool(signing.keys_file) == bool(signing.required_prefixes)
    if not has_both and not (signing.keys_file and config.cache.services_file):  # services may use the keys
        given, missing = ("keys_file", "required_prefixes")[:: 1 if signing.keys_file else -1]
        raise ConfigError(f"signing.{missing}", f"is needed with signing.{given}", "set both or neither")
    for index, prefix in enumerate(signing.required_prefixes):
        if prefix != "/":
            _check_prefix(prefix, f"signing.required_prefixes[{index}]", "/live/, or / for all paths")


def _check_quality(config: Config) -> None:
    quality = config.quality
    if quality.ladder_kbps and list(quality.ladder_kbps) != sorted(set(quality.ladder_kbps)):
        hint = "list each bitrate once, the lowest first"
        raise ConfigError("quality.ladder_kbps", "is not in order", hint)
    if quality.stalls_low >= quality.stalls_high:
        raise ConfigError("quality.stalls_low", "is not below quality.stalls_high", "use e.g. 0.01 and 0.03")


def _check_prefix(prefix: str, field: str, example: str) -> None:
    if not _PREFIX.fullmatch(prefix):
        raise ConfigError(field, f"{prefix!r} is not a path prefix", f"use e.g. {example}")


def is_loopback(host: str) -> bool:
    """Whether only this machine can reach the address. Of host names, only localhost counts."""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def _is_wildcard(host: str) -> bool:
    return is_ip_address(host) and ipaddress.ip_address(host).is_unspecified
