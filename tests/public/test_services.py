"""Hosts and paths of viewers' requests lead to services."""

import pytest

from edge.config.services import parse_services

SERVICES = """
[[services]]
name = "live"
hosts = ["live.example.com"]

[[services]]
name = "vod"
paths = ["/vod/"]
"""


@pytest.mark.parametrize(
    ("host", "path", "inside"),
    [
        ("live.example.com", "/main.m3u8", "/@live/main.m3u8"),
        ("LIVE.example.com:8080", "/a%20b.m3u8?c=1", "/@live/a%20b.m3u8?c=1"),
        ("other.example.com", "/main.m3u8", "/main.m3u8"),
        ("other.example.com", "/vod/main.m3u8", "/vod/main.m3u8"),
        ("other.example.com", "/@live/main.m3u8", "/@live/main.m3u8"),
        ("live.example.com", "/" + 600 * "x", "/@live/" + 600 * "x"),
    ],
)
async def test_redirects_lead_to_the_path_inside_the_cluster(site, host, path, inside):
    site.cache.update_services(parse_services(SERVICES, "services.toml"))
    assert await site.location(f"/v1/route?path={path}&zone=pune", Host=host) == f"http://pune:80{inside}"
    segment = path.replace("m3u8", "m4s")
    assert (await site.location(f"/v1/route{segment}", Host=host)).endswith(inside.replace("m3u8", "m4s"))


async def test_escapes_do_not_lead_to_another_service(site):
    site.cache.update_services(parse_services(SERVICES, "services.toml"))
    found = await site.location("/v1/route?path=/%2540%256cive/x.m3u8&zone=pune")
    assert found == "http://pune:80/%40live/x.m3u8"
