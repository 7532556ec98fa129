"""Section `cache`: what is stored, and where missing objects come from."""

from typing import Literal

from edge.config.origins import ORIGIN_URL
from edge.config.values import setting, settings_class

DEFAULT_ORIGIN = "http://127.0.0.1:7790"  # where `edge origin` listens


@settings_class
class CacheConfig:
    """Size of the cache, and its sources."""

    backend: Literal["embedded", "nginx"] = setting(
        "What serves cache hits: embedded for this process, nginx for an nginx in front of it (section "
        "nginx), which serves more traffic.",
        default="embedded",
    )
    origin: str = setting(
        "URL of the origin, http(s)://host:port. For several origins use origins instead.",
        default=DEFAULT_ORIGIN,
        pattern=ORIGIN_URL,
        title="the URL of an origin",
    )
    origins: tuple[str, ...] = setting(
        "Several origins instead of origin, comma-separated: http(s)://host:port;priority=1;weight=2. The "
        "lowest priority that works is used. Add ;bucket=NAME for a private S3 bucket.",
        default=(),
        max_length=16,
        examples=["http://10.0.0.8:80;priority=1,http://10.0.0.9:80;priority=2"],
    )
    s3_keys_file: str = setting(
        "File with the keys for origins that are buckets, as lines AWS_ACCESS_KEY_ID=… and "
        "AWS_SECRET_ACCESS_KEY=…. Reloaded when it changes. Default: these environment variables.",
        default="",
        max_length=1024,
        examples=["/etc/edge/s3-keys"],
    )
    services_file: str = setting(
        "TOML file with [[services]] and [[cdns]]. Reloaded when it changes. Default: the file with the "
        "settings, if it has any.",
        default="",
        max_length=1024,
        examples=["/etc/edge/services.toml"],
    )
    memory_bytes: int = setting(
        "Maximum size of all bodies stored in memory, bytes. The process needs in_flight_bytes and some 100 "
        "MB more.",
        default=256 * 1024 * 1024,
        ge=1 << 20,
        le=1 << 42,
    )
    in_flight_bytes: int = setting(
        "Maximum size of bodies in memory that are not stored, because they arrive or viewers still read "
        "them, bytes. Further ones wait. 0: half of what memory_bytes leaves of the container's or machine's "
        "memory, at most memory_bytes.",
        default=0,
        ge=0,
        le=1 << 42,
    )
    object_max_bytes: int = setting(
        "Maximum size of an object that is stored as a whole, bytes. Larger ones are fetched and stored in "
        "slices.",
        default=32 * 1024 * 1024,
        ge=1024,
        le=1 << 32,
    )
    fill_timeout_s: float = setting(
        "Maximum time until an origin's response begins, with retries, seconds. 0: 8 for a running live "
        "stream, else 60. The body may take longer.",
        default=0,
        ge=0,
        le=300,
    )
    hold_max_s: float = setting(
        "Maximum time a request waits for a live segment that is about to be published, seconds. It waits at "
        "most half the segment's duration.",
        default=3,
        ge=0,
        le=3,
    )
    holds_max: int = setting(
        "Maximum number of upcoming segments to wait for at a time. Beyond it the answer is 404 at once.",
        default=64,
        ge=0,
        le=10_000,
    )
    peer_fill: bool = setting(
        "Fetch missing objects from their owner in the zone, so that the origin gets one request per zone "
        "(true or false). false: always ask the origin.",
        default=True,
    )
    shield_zone: str = setting(
        "Zone through which all other zones fetch, so that the origin gets one request for the whole cluster. "
        "While it fails or is slow, they ask the origin. Default: none.",
        default="",
        max_length=63,
        examples=["mumbai"],
    )
    disk_path: str = setting(
        "Folder for a second cache tier on disk, used by this process only. Default: no disk tier.",
        default="",
        max_length=1024,
        examples=["/var/cache/edge"],
    )
    disk_max_bytes: int = setting(
        "Maximum size of the files in disk_path, bytes. Leave a tenth of the volume free.",
        default=10 * 1024 * 1024 * 1024,
        ge=1 << 20,
        le=1 << 50,
    )
    disk_objects_max: int = setting(
        "Maximum number of files in disk_path. Each takes about 1 KiB of memory.",
        default=100_000,
        ge=16,
        le=10_000_000,
    )
