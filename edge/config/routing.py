"""Section `routing`: which node a viewer is sent to, and how the viewer's place is determined."""

from dataclasses import dataclass
from typing import Annotated, Literal

from edge.config.values import setting
from edge.model import Name

_FIELD_NAME = r"^([A-Za-z0-9][A-Za-z0-9-]*)?$"


@dataclass(frozen=True, slots=True, kw_only=True)
class RoutingConfig:
    """Load balancing, and the sources of a viewer's place."""

    load_bound: Annotated[
        float,
        setting(
            "No node gets viewers above this multiple of its zone's mean load. Lower balances better, "
            "higher keeps the viewers of a stream on fewer caches.",
            ge=1.01,
            le=10,
        ),
    ] = 1.25
    full_load: Annotated[
        float,
        setting(
            "Share of its capacity from which on a node is full. Viewers of a full zone go to the next zone.",
            ge=0.1,
            le=2,
        ),
    ] = 1.0
    hysteresis: Annotated[
        float,
        setting(
            "A viewer stays at their node unless the load of another one is lower by this share of the "
            "capacity.",
            ge=0,
            le=1,
        ),
    ] = 0.1
    trusted_proxies: Annotated[
        tuple[str, ...],
        setting(
            "Addresses or networks of proxies, comma-separated, whose headers with the viewer's address, "
            "scheme and place are trusted.",
            max_length=256,
            examples=["10.0.0.0/8"],
        ),
    ] = ()
    address_header: Annotated[
        Literal["X-Forwarded-For", "Forwarded"],
        setting(
            "Header in which these proxies send the viewer's address: X-Forwarded-For or Forwarded. The "
            "other one is ignored."
        ),
    ] = "X-Forwarded-For"
    zone_header: Annotated[
        str,
        setting(
            "Header in which these proxies send the viewer's zone. Default: none.",
            max_length=63,
            pattern=_FIELD_NAME,
            title="a header name",
            examples=["X-Zone"],
        ),
    ] = ""
    region_header: Annotated[
        str,
        setting(
            "Header in which these proxies send the viewer's region. Default: none.",
            max_length=63,
            pattern=_FIELD_NAME,
            title="a header name",
            examples=["X-Region"],
        ),
    ] = ""
    isp_header: Annotated[
        str,
        setting(
            "Header in which these proxies send the viewer's provider. Default: none.",
            max_length=63,
            pattern=_FIELD_NAME,
            title="a header name",
            examples=["X-Isp"],
        ),
    ] = ""
    places_file: Annotated[
        str,
        setting(
            "File that maps networks to places: lines of `prefix zone isp region country`, or CSV. Reloaded "
            "when it changes.",
            max_length=1024,
            examples=["/etc/edge/places.txt"],
        ),
    ] = ""
    geoip_files: Annotated[
        tuple[str, ...],
        setting(
            "MaxMind DB files, comma-separated, with countries, cities or providers of the addresses that "
            "places_file lacks. Reloaded when they change.",
            max_length=4,
            examples=["/var/lib/GeoIP/GeoLite2-City.mmdb"],
        ),
    ] = ()
    providers: Annotated[
        tuple[Name, ...],
        setting(
            "Providers to recognize in geoip_files besides those in node.isp, comma-separated: whole words of "
            "their names, or numbers such as AS9829. Set it alike on all nodes.",
            max_length=32,
            examples=["jio,AS9829"],
        ),
    ] = ()
    answer_ttl_s: Annotated[
        int, setting("How long a program may reuse a routing answer in JSON, seconds.", ge=1, le=3600)
    ] = 10
