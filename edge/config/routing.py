"""Section `routing`: which node a viewer is sent to, and how the viewer's place is determined."""

from typing import Literal

from edge.config.values import setting, settings_class
from edge.model import Name

_FIELD_NAME = r"^([A-Za-z0-9][A-Za-z0-9-]*)?$"


@settings_class
class RoutingConfig:
    """Load balancing, and the sources of a viewer's place."""

    load_bound: float = setting(
        "No node gets viewers above this multiple of its zone's mean load. Lower balances better, higher "
        "keeps the viewers of a stream on fewer caches.",
        default=1.25,
        ge=1.01,
        le=10,
    )
    full_load: float = setting(
        "Share of its capacity from which on a node is full. Viewers of a full zone go to the next zone.",
        default=1.0,
        ge=0.1,
        le=2,
    )
    hysteresis: float = setting(
        "A viewer stays at their node unless the load of another one is lower by this share of the capacity.",
        default=0.1,
        ge=0,
        le=1,
    )
    trusted_proxies: tuple[str, ...] = setting(
        "Addresses or networks of proxies, comma-separated, whose headers with the viewer's address, scheme "
        "and place are trusted.",
        default=(),
        max_length=256,
        examples=["10.0.0.0/8"],
    )
    address_header: Literal["X-Forwarded-For", "Forwarded"] = setting(
        "Header in which these proxies send the viewer's address: X-Forwarded-For or Forwarded. The other one "
        "is ignored.",
        default="X-Forwarded-For",
    )
    zone_header: str = setting(
        "Header in which these proxies send the viewer's zone. Default: none.",
        default="",
        max_length=63,
        pattern=_FIELD_NAME,
        title="a header name",
        examples=["X-Zone"],
    )
    region_header: str = setting(
        "Header in which these proxies send the viewer's region. Default: none.",
        default="",
        max_length=63,
        pattern=_FIELD_NAME,
        title="a header name",
        examples=["X-Region"],
    )
    isp_header: str = setting(
        "Header in which these proxies send the viewer's provider. Default: none.",
        default="",
        max_length=63,
        pattern=_FIELD_NAME,
        title="a header name",
        examples=["X-Isp"],
    )
    places_file: str = setting(
        "File that maps networks to places: lines of `prefix zone isp region country`, or CSV. Reloaded when "
        "it changes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/places.txt"],
    )
    geoip_files: tuple[str, ...] = setting(
        "MaxMind DB files, comma-separated, with countries, cities or providers of the addresses that "
        "places_file lacks. Reloaded when they change.",
        default=(),
        max_length=4,
        examples=["/var/lib/GeoIP/GeoLite2-City.mmdb"],
    )
    providers: tuple[Name, ...] = setting(
        "Providers to recognize in geoip_files besides those in node.isp, comma-separated: whole words of "
        "their names, or numbers such as AS9829. Set it alike on all nodes.",
        default=(),
        max_length=32,
        examples=["jio,AS9829"],
    )
    answer_ttl_s: int = setting(
        "How long a program may reuse a routing answer in JSON, seconds.", default=10, ge=1, le=3600
    )
