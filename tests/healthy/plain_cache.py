"""A stock nginx with `proxy_cache`, as the control of tests in real time."""

import getpass
from contextlib import asynccontextmanager

from edge.demo.reserved_ports import reserve_port
from programs import Process
from wait import until

_CONFIG = """
user {user};
daemon off;
pid nginx.pid;
events {{}}
http {{
    access_log off;
    {temp_paths}
    proxy_cache_path cache keys_zone=all:1m;
    server {{
        listen 127.0.0.1:{port};
        location / {{
            proxy_pass {origin};
            proxy_http_version 1.1;
            proxy_cache all;
            proxy_cache_lock on;
        }}
    }}
}}
"""


@asynccontextmanager
async def run_plain_cache(folder, origin):
    """Yields its URL. `folder` must not exist yet."""
    port, kinds = reserve_port(), ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    temp_paths = "".join(f"{kind}_temp_path temp;" for kind in kinds)
    folder.mkdir()
    (folder / "nginx.conf").write_text(
        _CONFIG.format(user=getpass.getuser(), temp_paths=temp_paths, port=port, origin=origin)
    )
    nginx = Process("nginx", folder, "nginx", "-e", "stderr", "-p", folder, "-c", "nginx.conf")
    try:
        await until((folder / "nginx.pid").exists)
        yield f"http://127.0.0.1:{port}"
    finally:
        nginx.stop()
