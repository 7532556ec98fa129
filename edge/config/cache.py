"""Section `cache`: what is stored, and where missing objects come from."""

from dataclasses import dataclass
from typing import Annotated, Literal

from edge.config.origins import ORIGIN_URL
from edge.config.values import setting

DEFAULT_ORIGIN = "http://127.0.0.1:7790"  # where `edge origin` listens


@dataclass(frozen=True, slots=True, kw_only=True)
class CacheConfig:
    """Size of the cache, and its sources."""

    backend: Annotated[
        Literal["embedded", "nginx"],
        setting(
            "What serves cache hits: embedded for this process, nginx for an nginx in front of it (section "
            "nginx), which serves more traffic."
        ),
    ] = "embedded"
    origin: Annotated[
        str,
        setting(
            "URL of the origin, http(s)://host:port. For several origins use origins instead.",
            pattern=ORIGIN_URL,
            title="the URL of an origin",
        ),
    ] = DEFAULT_ORIGIN
    origins: Annotated[
        tuple[str, ...],
        setting(
            "Several origins instead of origin, comma-separated: http(s)://host:port;priority=1;weight=2. "
            "The lowest priority that works is used. Add ;bucket=NAME for a private S3 bucket.",
            max_length=16,
            examples=["http://10.0.0.8:80;priority=1,http://10.0.0.9:80;priority=2"],
        ),
    ] = ()
    s3_keys_file: Annotated[
        str,
        setting(
            "File with the keys for origins that are buckets, as lines AWS_ACCESS_KEY_ID=… and "
            "AWS_SECRET_ACCESS_KEY=…. Reloaded when it changes. Default: these environment variables.",
            max_length=1024,
            examples=["/etc/edge/s3-keys"],
        ),
    ] = ""
    services_file: Annotated[
        str,
        setting(
            "TOML file with [[services]] and [[cdns]]. Reloaded when it changes. Default: the file with the "
            "settings, if it has any.",
            max_length=1024,
            examples=["/etc/edge/services.toml"],
        ),
    ] = ""
    memory_bytes: Annotated[
        int,
        setting(
            "Maximum size of all bodies stored in memory, bytes. The process needs in_flight_bytes and some "
            "100 MB more.",
            ge=1 << 20,
            le=1 << 42,
        ),
    ] = 256 * 1024 * 1024
    in_flight_bytes: Annotated[
        int,
        setting(
            "Maximum size of bodies in memory that are not stored, because they arrive or viewers still read "
            "them, bytes. Further ones wait. 0: half of what memory_bytes leaves of the container's or machine's "
            "memory, at most memory_bytes.",
            ge=0,
            le=1 << 42,
        ),
    ] = 0
    object_max_bytes: Annotated[
        int,
        setting(
            "Maximum size of an object that is stored as a whole, bytes. Larger ones are fetched and stored "
            "in slices.",
            ge=1024,
            le=1 << 32,
        ),
    ] = 32 * 1024 * 1024
    fill_timeout_s: Annotated[
        float,
        setting(
            "Maximum time until an origin's response begins, with retries, seconds. 0: 8 for a running "
            "live stream, else 60. The body may take longer.",
            ge=0,
            le=300,
        ),
    ] = 0
    hold_max_s: Annotated[
        float,
        setting(
            "Maximum time a request waits for a live segment that is about to be published, seconds. It "
            "waits at most half the segment's duration.",
            ge=0,
            le=3,
        ),
    ] = 3
    holds_max: Annotated[
        int,
        setting(
            "Maximum number of upcoming segments to wait for at a time. Beyond it the answer is 404 at once.",
            ge=0,
            le=10_000,
        ),
    ] = 64
    peer_fill: Annotated[
        bool,
        setting(
            "Fetch missing objects from their owner in the zone, so that the origin gets one request per "
            "zone (true or false). false: always ask the origin."
        ),
    ] = True
    shield_zone: Annotated[
        str,
        setting(
            "Zone through which all other zones fetch, so that the origin gets one request for the whole "
            "cluster. While it fails or is slow, they ask the origin. Default: none.",
            max_length=63,
            examples=["mumbai"],
        ),
    ] = ""
    disk_path: Annotated[
        str,
        setting(
            "Folder for a second cache tier on disk, used by this process only. Default: no disk tier.",
            max_length=1024,
            examples=["/var/cache/edge"],
        ),
    ] = ""
    disk_max_bytes: Annotated[
        int,
        setting(
            "Maximum size of the files in disk_path, bytes. Leave a tenth of the volume free.",
            ge=1 << 20,
            le=1 << 50,
        ),
    ] = 10 * 1024 * 1024 * 1024
    disk_objects_max: Annotated[
        int,
        setting(
            "Maximum number of files in disk_path. Each takes about 1 KiB of memory.", ge=16, le=10_000_000
        ),
    ] = 100_000
