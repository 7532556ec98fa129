"""Let the program of the last release write the files in stored/VERSION: `PYTHONPATH=tests python -m surface.store`.

nginx must be installed. Nodes of the release get requests, and these files are kept:

- `state.db`: of a node in a cluster with a second node;
- `configmap.json`: the ConfigMap as that node has sent it to a fake API server;
- `orders.json`: the time, and the orders that the node listed then. Tests set their clock to it, because orders expire;
- `sessions.json`: the paths to which a node with nginx led players. Their tokens are valid until 2100;
- `other-tokens/`: sessions with wrapped tokens of other CDNs, their keys, and a `state.db` with revocations of some;
- `moves/`: the `state.db` of a node that has moved three streams, and what it listed then;
- `match/`: what `match.py` leaves: `report.db`, a reroute, a restart, a signing key, and a session token;
- `cluster/`: a cluster file, and the keys and settings that `edge init` has written for it;
- `datagrams.json`: what `datagrams.py` sends;
- `scenarios/`: the shipped ones that differ from all stored ones;
- `own-scenarios.json`: how the release has read the files in stored/own-scenarios.

If a release adds a kind of order or mark, add it here and to `orders.py`.
The files of earlier ones stay as they are.
"""

import asyncio
import json
import os
import shutil
import subprocess
import sys
import time
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import wait
from encoders.conftest import origins_of
from encoders.packager import Packager, Viewer
from kubernetes_api.fake_apiserver import FakeApiServer
from loadtest.load.nodes.program import flags_of
from public.signing.logins import LOGINS
from surface.orders import KUBERNETES, durable_orders, order, orders_at
from surface.origin import serve_origin
from surface.processes import NOWHERE, ask, export, get, node, run, until_joined
from surface.releases import LAST, STORED
from surface.sessions import AUTHORITY, NEVER, SETTINGS, begin, signed, with_other_tokens

PURGES = (
    {"url": "/vod/by-url.mp4"},
    {"url": "/vod/soft.mp4", "soft": True},
    {"prefix": "/vod/by-prefix/"},
    {"tag": "final"},
    {"urls": ["/vod/batch-1.mp4", "/vod/batch-2.mp4"]},
)
CLUSTER = """origins = ["http://10.0.0.9", "http://10.0.0.10"]
domain = "cdn.example.com"
name_servers = { pune-1 = "203.0.113.1", mumbai-1 = "198.51.100.1" }
signed = ["/live/"]

[zones.pune]
nodes = { pune-1 = "10.0.0.1", pune-2 = "10.0.0.2" }
balancers = { pune-lb-1 = "10.0.0.50", pune-lb-2 = "10.0.0.51" }
address = "203.0.113.10"
interface = "ens3"
networks = ["192.0.2.0/24"]

[zones.mumbai]
nodes = { mumbai-1 = "10.0.1.1" }
balancers = { mumbai-1 = "10.0.1.1" }

[settings]
node.capacity = 3000
admission.kbps = "1Gbit/s"

[overrides.mumbai]
node.capacity = 500
"""
READ_SCENARIO = """import msgspec, sys
from loadtest.load.scenario.load import load
sys.stdout.buffer.write(msgspec.json.encode(load(sys.argv[1])))"""


async def main():
    target, server = STORED / LAST, FakeApiServer()
    target.mkdir()
    await server.start()
    with TemporaryDirectory() as name, serve_origin() as origin_url:
        folder = Path(name)
        code, flags = folder / LAST, [*flags_of(SETTINGS), "--cache-origin", origin_url]
        assert export(code), f"the git history lacks {LAST}"
        # The server answers in this thread.
        listed = await asyncio.to_thread(_give_orders, code, folder, flags, server.kubeconfig(folder))
        await server.stop()
        shutil.copy(folder / "state/state.db", target)
        _write(target / "orders.json", {"time": time.time(), "listed": listed})
        _write(target / "configmap.json", server.config_map)
        _write(target / "sessions.json", _begin_sessions(code, folder, flags))
        _store_other_tokens(code, folder, origin_url, target / "other-tokens")
        await _store_moves(code, folder, target / "moves")
        _write(target / "datagrams.json", _printed_by(code, "-m", "surface.datagrams"))
        _store_scenarios(code, target)
        _write(target / "match/match.json", _printed_by(code, "-m", "surface.match", str(target / "match")))
        _store_cluster(code, folder, target / "cluster")


def _give_orders(code, folder, flags, kubeconfig):
    pod = {"KUBECONFIG": str(kubeconfig), "KUBERNETES_SERVICE_HOST": ""}
    own = ("--node-state-path", folder / "state", *flags_of(KUBERNETES))
    with (
        node("first", *flags, *own, code=code, variables=pod) as first,
        node("second", *flags, seeds=first.gossip, code=code) as second,
    ):
        both = (first, second)
        until_joined(*both)
        for purge in PURGES:
            order(first, "purge", purge, by=both)
        order(second, "purge", {"url": "/vod/by-second-node.mp4"}, by=both)
        order(first, "revocations", {"subscribers": ["unpaid", "paid-late"]}, by=both)
        order(second, "revocations", {"tokens": [signed("/paid/main.m3u8", "shared")]}, by=both)
        order(first, "revocations", {"subscribers": ["paid-late"], "undo": True}, by=both)
        for route, body in (
            *durable_orders("final"),
            ("cdns", {"add": "partner", "url": f"{NOWHERE}/partner", "role": "share", "percent": 100}),
            ("cdns", {"drain": "final"}),
            ("schedule", {"name": "next-year", "at": time.time() + 300 * 86_400, "expected_peak": 5000}),
        ):
            order(first, route, body, by=both)
        return orders_at(first)


def _begin_sessions(code, folder, flags):
    paths = {"unsigned HLS": "/free/main.m3u8", "unsigned DASH": "/free/main.mpd"}
    paths["signed DASH"] = signed("/paid/main.mpd", "dash")
    paths |= {f"signed {key}": signed("/paid/main.m3u8", key, key) for key in ("HS256", "ES256")}
    paths |= {name: signed("/paid/main.m3u8", name) for name in ("unpaid", "paid-late", "shared")}
    with node("first", *flags, nginx_folder=folder / "nginx", code=code) as first:
        return {name: begin(first, path) for name, path in paths.items()}


def _store_other_tokens(code, folder, origin_url, target):
    target.mkdir()
    paths = {}
    for form, kind in LOGINS.items():
        login = kind(folder)
        shutil.copy(login.file, target / f"{form}.keys")
        for exp, name in enumerate((form, f"revoked {form}"), NEVER):  # equal tokens would have one id
            token = login.token(f"/{form}/*", site=AUTHORITY, exp=exp, sub=name.replace(" ", "-"))
            paths[name] = f"/{form}/main.m3u8?{token}"
    flags = [*flags_of(with_other_tokens(target, folder)), "--cache-origin", origin_url]
    with node("first", *flags, nginx_folder=folder / "other", code=code) as first:
        sessions = {name: begin(first, path) for name, path in paths.items()}
        order(first, "revocations", {"tokens": [paths[f"revoked {form}"] for form in LOGINS]}, by=(first,))
    shutil.copy(folder / "other/state.db", target)
    _write(target / "sessions.json", {"time": time.time(), "sessions": sessions})


async def _store_moves(code, folder, target):
    """One stream freezes, one fails, and one has a backup with other names."""
    target.mkdir()
    started_at, streams = int(time.time()) - 200, ("frozen", "dash-failing", "unaligned")
    primary, backup = packagers = [Packager(name, started_at) for name in "ab"]
    for one in packagers:
        await one.start()
    backup.encoders["unaligned"].prefix = "other-"
    origins = origins_of(primary, backup)
    flags = ("--cache-origins", origins, "--node-zone", "pune", "--node-state-path", folder / "moves")
    with node("first", *flags, code=code) as first:
        viewers = [Viewer(partial(asyncio.to_thread, get, first.public), name) for name in streams]
        watching = asyncio.gather(*(one.run() for one in viewers))
        await wait.until(lambda: all(len(one.sources) > 1 for one in viewers))
        primary.encoders["frozen"].freeze()
        primary.encoders["unaligned"].freeze()
        primary.encoders["dash-failing"].status = 503
        await wait.until(lambda: all(one.sources[-1] == "b" for one in viewers))
        for one in viewers:
            one.leave()
        await watching
        listed = ask(first.admin, "/v1/origins").json["streams"]
    for one in packagers:
        await one.stop()
    shutil.copy(folder / "moves/state.db", target)
    _write(target / "moves.json", {"time": time.time(), "origins": origins, "listed": listed})


def _store_cluster(code, folder, target):
    target.mkdir()
    (target / "cluster.toml").write_text(CLUSTER, "utf-8")
    run("init", folder / "hosts", "--cluster", target / "cluster.toml", code=code).check_returncode()
    shutil.copytree(folder / "hosts/keys", target / "keys")
    for file in folder.glob("hosts/*/etc/edge/edge.toml"):
        shutil.copy(file, target / f"{file.parts[-4]}.toml")


def _store_scenarios(code, target):
    known = {path.read_bytes() for path in STORED.glob("**/scenarios/*.toml")}
    (target / "scenarios").mkdir()
    for path in (code / "loadtest/scenarios").glob("*.toml"):
        if path.read_bytes() not in known:
            shutil.copy(path, target / "scenarios")
    read = {}
    for path in sorted((STORED / "own-scenarios").iterdir()):
        read[path.name] = _printed_by(code, "-c", READ_SCENARIO, str(path))
    _write(target / "own-scenarios.json", read)


def _printed_by(code, *arguments):
    """The JSON that Python prints with the packages of a release."""
    environment = os.environ | {"PYTHONPATH": f"{code}:{STORED.parents[1]}"}
    return json.loads(subprocess.check_output([sys.executable, *arguments], cwd=code, env=environment))


def _write(path, value):
    path.write_text(json.dumps(value, indent=1) + "\n", "utf-8")


if __name__ == "__main__":
    asyncio.run(main())
