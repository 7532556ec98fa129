"""Section `origin`: health checks of the origins. The origins themselves are in section `cache`.

`cache.origin` is the URL of a single origin. `cache.origins` lists several, each as
`http(s)://host:port;priority=1;weight=2`. With `;bucket=NAME`, it is a private S3 bucket.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from edge.config.urls import explain_url, without_password
from edge.config.values import setting, settings_class
from edge.model import ConfigError, is_http_url

FIELD = "cache.origins"
ORIGIN_URL = r"^https?://[^/\s]+/?$"
PRIORITY_MAX = 100
WEIGHT_MAX = 1000
_EXAMPLE = "use http(s)://host:port;priority=1;weight=2"
_BUCKET = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{1,253}[A-Za-z0-9]")


class OriginServer(NamedTuple):
    """One origin."""

    url: str  # http(s)://host:port, without a trailing slash
    priority: int = 1  # origins with a higher number are used only if all others fail
    weight: int = 1  # share of the paths, relative to origins of the same priority; 0: it is drained
    bucket: str = ""  # name of the S3 bucket, whose requests are signed; empty: it is no bucket

    @property
    def name(self) -> str:
        """The URL without user and password, for logs and metrics."""
        return without_password(self.url)


@settings_class
class OriginConfig:
    """When an origin counts as failed, and when it is tried again."""

    check_path: str = setting(
        "Path for health checks, e.g. /healthz. An origin that answers with a status from 200 to 399 is "
        "healthy. Default: no checks, only requests tell whether an origin works.",
        default="",
        max_length=1024,
        pattern=r"^(/[!-~]*)?$",
        title="an absolute path",
        examples=["/healthz"],
    )
    check_s: float = setting("Interval of health checks, ± 10%, seconds.", default=5, ge=0.05, le=600)
    check_timeout_s: float = setting("Timeout of a health check, seconds.", default=2, ge=0.05, le=60)
    failures: int = setting(
        "Failed requests or failed health checks in a row after which an origin is no longer used, if there "
        "is another one.",
        default=3,
        ge=1,
        le=100,
    )
    pause_min_s: float = setting(
        "Pause before one request tries a failed origin again, seconds.", default=1, ge=0.05, le=60
    )
    pause_max_s: float = setting(
        "Maximum pause, seconds. The pause doubles with each attempt that fails.", default=30, ge=0.05, le=600
    )


def parse_origins(single: str, several: Sequence[str]) -> tuple[OriginServer, ...]:
    """Return the origins of `cache.origins`, or else the one of `cache.origin`.

    Raises:
        ConfigError: an entry is invalid, or listed twice.
    """
    servers = [_parse_origin(entry, f"{FIELD}[{index}]") for index, entry in enumerate(several)]
    names = [server.name for server in servers]
    for index, name in enumerate(names):
        if (first := names.index(name)) != index:
            problem = f"{name} is listed already, as {FIELD}[{first}]"
            raise ConfigError(f"{FIELD}[{index}]", problem, "remove one of them")
    return tuple(servers) or (OriginServer(single.rstrip("/")),)


def _parse_origin(entry: str, where: str) -> OriginServer:
    url, *options = (part.strip() for part in entry.split(";"))
    if not (re.match(ORIGIN_URL, url) and is_http_url(url)):
        raise ConfigError(where, *explain_url(url, "the URL of an origin", _EXAMPLE))
    values: dict[str, int] = {}
    bucket = ""
    for option in options:
        name, _, value = option.partition("=")
        if name == "bucket":
            if bucket:
                raise ConfigError(where, "bucket is given twice", "remove one of them")
            if not _BUCKET.fullmatch(bucket := value):
                hint = "use e.g. bucket=media; a service can add a folder (origin_path)"
                raise ConfigError(where, f"{value!r} is not the name of a bucket", hint)
            continue
        maximum = {"priority": PRIORITY_MAX, "weight": WEIGHT_MAX}.get(name)
        if maximum is None:
            raise ConfigError(where, f"{option!r} is not an option", _EXAMPLE)
        if name in values:
            raise ConfigError(where, f"{name} is given twice", _EXAMPLE)
        minimum = 0 if name == "weight" else 1
        if not (value.isascii() and value.isdigit() and minimum <= int(value) <= maximum):
            raise ConfigError(
                where, f"{option!r} is out of range", f"use a {name} from {minimum} to {maximum}"
            )
        values[name] = int(value)
    if bucket and "@" in url:
        raise ConfigError(
            where, "is a bucket, but has a user or a password", "put the keys into s3_keys_file"
        )
    return OriginServer(url.rstrip("/"), values.get("priority", 1), values.get("weight", 1), bucket)
