"""Nodes in processes of their own, in two zones, in front of a primary and a backup origin; and a browser."""

import asyncio
import getpass
import shutil
import sys
from contextlib import ExitStack, asynccontextmanager
from functools import partial

from cluster import Cluster, reserve_address
from edge.config.cache import DEFAULT_ORIGIN
from http_client import fetch
from loadtest.load.nodes.program import Program, flags_of
from needs import CHROMIUM
from players.encoders.aligned import run_origin
from players.failover.viewers import open_browser
from wait import until

ZONES = ("pune", "mumbai")


@asynccontextmanager
async def run_two_zones(folder, http, origins, per_zone, **settings):
    """Yields a `Cluster` whose nodes are ready. `origins` are the URLs of primary and backup."""
    cluster = Cluster(folder, http)
    names = [f"{zone}-{number + 1}" for number in range(per_zone) for zone in ZONES]
    gossip = {name: reserve_address() for name in names}
    settings |= {
        "cache_origin": DEFAULT_ORIGIN,
        "cache_origins": ",".join(f"{url};priority={rank}" for rank, url in enumerate(origins, 1)),
        "gossip_seeds": ",".join(map(str, gossip.values())),
    }
    with ExitStack() as stack:
        stack.callback(cluster.kill)

        async def start(name):
            own = settings | {"node_zone": name.partition("-")[0], "gossip_bind": gossip[name]}
            if settings.get("cache_backend") == "nginx":
                own |= _nginx_settings(folder / name)
                command = (sys.executable, "-m", "edge", "nginx", f"--node-name={name}", *flags_of(own))
                stack.enter_context(Program(*command, log=folder / f"{name}.nginx.log"))
            await cluster.start_node(name, **own)

        await asyncio.gather(*map(start, names))
        await cluster.wait_until_joined(*names)
        for node in cluster.nodes.values():
            await until(partial(_is_ready, http, node), every_s=0.1)
        yield cluster


@asynccontextmanager
async def run_browser():
    """Yields a function that opens a `Viewer`. No name resolves, so dash.js cannot ask the internet for the time."""
    rules = "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
    async with (
        run_origin() as origin,
        open_browser(shutil.which(CHROMIUM), rules, origin.url, "http") as open_viewer,
    ):
        yield open_viewer


async def moved_streams(cluster, name):
    """What a node reports about the streams that it has moved, by their folder."""
    streams = (await cluster.get(name, "/v1/origins")).get("streams", ())
    return {one["playlist"].split("/")[1]: one for one in streams if one["moved_to"]}


def _nginx_settings(folder):
    return {
        **{name: reserve_address() for name in ("public_bind", "nginx_bind", "nginx_status_bind")},
        "nginx_folder": folder,
        "nginx_user": getpass.getuser(),
        "nginx_workers": 1,
        "nginx_disk_high": 0.99,
        "nginx_max_bytes": "256MiB",
    }


async def _is_ready(http, node):
    try:
        return (await fetch(http, f"{node.public}/v1/ready")).status == 200
    except OSError:  # nginx does not listen yet
        return False
