"""`cors_sites` in nginx's configuration. nginx sets the fields for each viewer, as `edge.http.cors.restrict` does."""

from collections.abc import Iterator

from edge.config.services import ServiceTable
from edge.http.cors import ALLOW_CREDENTIALS, ALLOW_ORIGIN, REFERRING_SITE, site_pattern
from edge.nginx.maps import map_lines

_STORED_ORIGIN = "$upstream_http_access_control_allow_origin"


def http_directives() -> list[str]:
    """The directives in the `http` block, before the maps of services."""
    return [
        *map_lines(
            "$http_referer",
            "$edge_referring_site",
            "",
            {f"~^(?<edge_referring>{REFERRING_SITE})": "$edge_referring"},
        ),
        *map_lines("$http_origin", "$edge_page", "$http_origin", {"null": "$edge_referring_site"}),
        *map_lines('""', "$edge_allow_origin", _STORED_ORIGIN, {}),
        *map_lines('""', "$edge_cors_vary", "", {}),
        *map_lines("$edge_allow_origin", "$edge_listed_credentials", "true", {"": ""}),
        *map_lines(
            "$edge_cors_vary",
            "$edge_allow_credentials",
            "$edge_listed_credentials",
            {"": "$upstream_http_access_control_allow_credentials"},
        ),
    ]


def service_maps(table: ServiceTable) -> Iterator[str]:
    """The maps for the services that list sites."""
    allowed: dict[str, str] = {}  # by value of `$edge_service`
    for number, service in enumerate(one for one in table.services if one.cors_sites):
        sites = {f"~^{site_pattern(one)}$": "$http_origin" for one in service.cors_sites}
        yield from map_lines("$edge_page", f"$edge_sites_{number}", "", sites)
        allowed |= dict.fromkeys((service.name, f"@{service.name}"), f"$edge_sites_{number}")
    if allowed:
        yield from map_lines("$edge_service", "$edge_allow_origin", _STORED_ORIGIN, allowed)
        yield from map_lines("$edge_service", "$edge_cors_vary", "", dict.fromkeys(allowed, "Origin"))


def location_directives() -> list[str]:
    """The directives in a location for objects."""
    return [
        f"proxy_hide_header {ALLOW_ORIGIN};",
        f"proxy_hide_header {ALLOW_CREDENTIALS};",
        f"add_header {ALLOW_ORIGIN} $edge_allow_origin always;",
        f"add_header {ALLOW_CREDENTIALS} $edge_allow_credentials always;",
        "add_header Vary $edge_cors_vary always;",
    ]
