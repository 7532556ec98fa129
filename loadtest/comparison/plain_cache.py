"""The configuration of the baseline's caches: nginx without `edge`."""

from pathlib import Path

from loadtest.comparison.topology import ADMIN_PORT, ORIGIN, PUBLIC_PORT, Zone, other_zones
from loadtest.nodes.network import Host

_PEER_PORT = 7783
_CONFIG = """
user root;
worker_processes 1;
daemon off;
pid {folder}/nginx.pid;
error_log stderr warn;
events {{ worker_connections 4096; }}
http {{
    access_log off;
    sendfile on;
    tcp_nodelay on;
    keepalive_timeout 65s;
    keepalive_requests 100000;
    proxy_temp_path {folder}/temp;

    proxy_cache_path {folder}/cache levels=1:2 use_temp_path=off keys_zone=media:10m max_size=1g inactive=10m;
    proxy_cache media;
    proxy_cache_key $uri;  # without the query, in which each player sends its own CMCD
    proxy_cache_lock on;
    proxy_cache_revalidate on;
    # No background update: the first viewer of a rendition would get a live playlist of any age.
    proxy_cache_use_stale error timeout invalid_header updating http_500 http_502 http_503 http_504;
    add_header X-Cache $upstream_cache_status;

    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_connect_timeout 500ms;
    proxy_send_timeout 500ms;
    proxy_read_timeout 500ms;  # short, so that a congested link counts as failed
    proxy_next_upstream error timeout invalid_header http_500 http_502 http_503 http_504;

    upstream origin_or_other_zones {{
        server {origin} max_fails=1 fail_timeout=30s;
{backups}
        keepalive 32;
    }}
    upstream origin {{
        server {origin};
        keepalive 32;
    }}
    server {{
        listen {address}:{public_port} backlog=4096;
        location / {{ proxy_pass http://origin_or_other_zones; }}
    }}
    # Caches of other zones have a port of their own, so that no request goes round in a circle.
    server {{
        listen {address}:{peer_port};
        location / {{ proxy_pass http://origin; }}
    }}
    server {{
        listen {address}:{admin_port};
        location = /readyz {{ return 200; }}
    }}
}}
"""


def plain_cache_config(host: Host, zone: Zone, folder: Path) -> str:
    """A cache that fills from the origin, and from the caches of the other zones while that fails."""
    backups = [one for other in other_zones(zone) for one in other.caches]
    return _CONFIG.format(
        folder=folder,
        address=host.address,
        origin=f"{ORIGIN.address}:{PUBLIC_PORT}",
        backups="\n".join(f"        server {one.address}:{_PEER_PORT} backup;" for one in backups),
        public_port=PUBLIC_PORT,
        peer_port=_PEER_PORT,
        admin_port=ADMIN_PORT,
    )
