"""Section `nginx`: for an nginx that serves cache hits in front of this node."""

from edge.config.values import setting, settings_class


@settings_class
class NginxConfig:
    """Used with `cache.backend` = nginx. Then nginx listens at `public.bind`."""

    folder: str = setting(
        "Folder for nginx's cache, log and flags; an absolute path. The node and nginx must run as the same "
        "user.",
        default="",
        max_length=512,
        pattern=r"^(/[A-Za-z0-9._/+@-]*)?$",  # copied into nginx's configuration unquoted
        title="an absolute path of letters, digits and ._/+@-",
        examples=["/var/cache/edge"],
    )
    bind: str = setting(
        "Loopback TCP address where this node answers nginx's cache misses, host:port.",
        default="127.0.0.1:7781",
        title="host:port",
    )
    status_bind: str = setting(
        "Loopback TCP address where nginx reports its connections, host:port.",
        default="127.0.0.1:7782",
        title="host:port",
    )
    max_bytes: int = setting(
        "Maximum size of nginx's cache, bytes. The volume needs room for 11 seconds of fill_bytes_s more.",
        default=10 * 1024 * 1024 * 1024,
        ge=1 << 20,
        le=1 << 50,
    )
    fill_bytes_s: int = setting(
        "Once the cache is full, nginx stores at most this many bytes per second. Other responses are served "
        "without being stored.",
        default=32 * 1024 * 1024,
        ge=1 << 16,
        le=1 << 40,
    )
    objects_max: int = setting(
        "Maximum number of objects in nginx's cache. Each takes about 1 KiB of memory in this process.",
        default=100_000,
        ge=1000,
        le=10_000_000,
    )
    inactive_s: int = setting(
        "Seconds after its last request that an object is removed from nginx's cache.",
        default=86_400,
        ge=60,
        le=31 * 86_400,
    )
    disk_high: float = setting(
        "Store nothing more while this share of the volume is in use.", default=0.85, ge=0.1, le=0.99
    )
    recorded: tuple[str, ...] = setting(
        "Path prefixes of recorded content, comma-separated, e.g. /vod/. nginx refuses them during an "
        "override to level 3 or 4.",
        default=(),
        max_length=64,
        examples=["/vod/"],
    )
    kernel_tls: bool = setting(
        "Let the kernel encrypt responses, if it has the module tls. nginx must be built with OpenSSL 3. "
        "Measure first: it can save processor time with HTTP/1.1, and cost some with HTTP/2.",
        default=False,
    )
    tls_tickets: bool = setting(
        "Let viewers resume TLS sessions at all nodes with the same certificate. nginx reloads once a day for "
        "new keys, and TLS 1.2 loses forward secrecy. Needs public.tls_cert_file.",
        default=False,
    )
    http3: bool = setting(
        "Offer HTTP/3, at the UDP port with the number of public.bind. Needs public.tls_cert_file, and nginx "
        "1.25 or later with the module http_v3.",
        default=False,
    )
    workers: int = setting(
        "Worker processes of nginx. 0: one for each CPU that it may use, but at most one for each 128 MiB of "
        "memory, or for each 250 viewers of node.capacity if that is set.",
        default=0,
        ge=0,
        le=512,
    )
    user: str = setting(
        "User of nginx's worker processes if nginx starts as root; it must be this node's user. Default: "
        "unchanged.",
        default="",
        max_length=63,
        pattern=r"^[A-Za-z0-9_-]*$",
        title="a user name",
        examples=["edge"],
    )
