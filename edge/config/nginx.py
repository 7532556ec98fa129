"""Section `nginx`: for an nginx that serves cache hits in front of this node."""

from dataclasses import dataclass
from typing import Annotated

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class NginxConfig:
    """Used with `cache.backend` = nginx. Then nginx listens at `public.bind`."""

    folder: Annotated[
        str,
        setting(
            "Folder for nginx's cache, log and flags; an absolute path. The node and nginx must run as the "
            "same user.",
            max_length=512,
            pattern=r"^(/[A-Za-z0-9._/+@-]*)?$",  # copied into nginx's configuration unquoted
            title="an absolute path of letters, digits and ._/+@-",
            examples=["/var/cache/edge"],
        ),
    ] = ""
    bind: Annotated[
        str,
        setting(
            "Loopback TCP address where this node answers nginx's cache misses, host:port.", title="host:port"
        ),
    ] = "127.0.0.1:7781"
    status_bind: Annotated[
        str,
        setting("Loopback TCP address where nginx reports its connections, host:port.", title="host:port"),
    ] = "127.0.0.1:7782"
    max_bytes: Annotated[
        int,
        setting(
            "Maximum size of nginx's cache, bytes. The volume needs room for 11 seconds of fill_bytes_s "
            "more.",
            ge=1 << 20,
            le=1 << 50,
        ),
    ] = 10 * 1024 * 1024 * 1024
    fill_bytes_s: Annotated[
        int,
        setting(
            "Once the cache is full, nginx stores at most this many bytes per second. Other responses are "
            "served without being stored.",
            ge=1 << 16,
            le=1 << 40,
        ),
    ] = 32 * 1024 * 1024
    objects_max: Annotated[
        int,
        setting(
            "Maximum number of objects in nginx's cache. Each takes about 1 KiB of memory in this process.",
            ge=1000,
            le=10_000_000,
        ),
    ] = 100_000
    inactive_s: Annotated[
        int,
        setting(
            "Seconds after its last request that an object is removed from nginx's cache.",
            ge=60,
            le=31 * 86_400,
        ),
    ] = 86_400
    disk_high: Annotated[
        float, setting("Store nothing more while this share of the volume is in use.", ge=0.1, le=0.99)
    ] = 0.85
    recorded: Annotated[
        tuple[str, ...],
        setting(
            "Path prefixes of recorded content, comma-separated, e.g. /vod/. nginx refuses them "
            "during an override to level 3 or 4.",
            max_length=64,
            examples=["/vod/"],
        ),
    ] = ()
    kernel_tls: Annotated[
        bool,
        setting(
            "Let the kernel encrypt responses, if it has the module tls. nginx must be built with OpenSSL 3. Measure "
            "first: it can save processor time with HTTP/1.1, and cost some with HTTP/2."
        ),
    ] = False
    tls_tickets: Annotated[
        bool,
        setting(
            "Let viewers resume TLS sessions at all nodes with the same certificate. nginx reloads once a day for "
            "new keys, and TLS 1.2 loses forward secrecy. Needs public.tls_cert_file."
        ),
    ] = False
    http3: Annotated[
        bool,
        setting(
            "Offer HTTP/3, at the UDP port with the number of public.bind. Needs public.tls_cert_file, and nginx "
            "1.25 or later with the module http_v3."
        ),
    ] = False
    workers: Annotated[
        int,
        setting(
            "Worker processes of nginx. 0: one for each CPU that it may use, but at most one for each 128 MiB of "
            "memory, or for each 250 viewers of node.capacity if that is set.",
            ge=0,
            le=512,
        ),
    ] = 0
    user: Annotated[
        str,
        setting(
            "User of nginx's worker processes if nginx starts as root; it must be this node's user. "
            "Default: unchanged.",
            max_length=63,
            pattern=r"^[A-Za-z0-9_-]*$",
            title="a user name",
            examples=["edge"],
        ),
    ] = ""
