"""Lets a node store in a folder what a match leaves behind, and prints what it lists then.

`store.py` runs it with the program of a release.
"""

import asyncio
import json
import shutil
import sys
import time
from pathlib import Path

import aiohttp

from cache.fake_origin import PretendOrigin
from edge.cache.purge import Purge
from edge.decide.routing.reroutes import Phase, Reroute, Target
from edge.public.signing.keys import new_key, public_part
from edge.state.viewers.usage import Usage
from public.signing.logins import Akamai
from running_node import Running
from surface.origin import PLAYLISTS
from surface.sessions import KEYS, NEVER, SETTINGS
from wait import until

MAIN = "/akamai/main.m3u8"
SERVICE = """[[services]]
name = "tv"
paths = ["/akamai/"]
signing = true
signing_format = "akamai"
signing_keys_file = "{keys}"
signing_session_s = 3600
"""
KEPT = ("akamai.keys", "report.db", "state.db")


def settings_in(folder):
    """Those of a node with the files in a folder, and with the signing keys that it had at first."""
    shutil.copy(KEYS, folder / "signing.json")
    (folder / "services.toml").write_text(SERVICE.format(keys=folder / "akamai.keys"), "utf-8")
    return SETTINGS | {
        "quality__reroute": "false",  # or it would end the reroute, whose target has no node
        "node__state_path": str(folder),
        "signing__keys_file": str(folder / "signing.json"),
        "cache__services_file": str(folder / "services.toml"),
    }


async def play(node, http, login):
    async def admin(method, route, **how):
        async with http.request(method, f"{node.member.admin}/v1/{route}", **how) as answer:
            return await answer.json()

    began = int(time.time())
    token = login.token("/akamai/*", exp=began + 5, sub="alice")
    async with http.get(f"{node.member.public}{MAIN}?{token}") as answer:
        session = "/akamai/" + (await answer.text()).split()[-1]
    await admin("POST", "signing-keys", json={"add": public_part(new_key("ES256")) | {"kid": "added"}})
    await until(lambda: "added" in Path(node.config.signing.keys_file).read_text("utf-8"))
    for _ in range(25):
        await asyncio.sleep(1)
        node.recorder.add_usage(Usage(time.time() - 1, time.time(), {MAIN: 40}, {MAIN: 10_000_000}))
    target = Target("delhi", (1, 2, 3), True, 900, 200)
    node.rerouter._publish(Reroute(("pune", "jio"), "pune", 16, began, NEVER, 80, Phase.MOVED, (target,)))
    node.streams.announce_restart(Purge("prefix", "/free/v240/", soft=True))
    report = await admin("GET", "report", params={"since": began - 10, "until": began + 20})
    return {"time": time.time(), "session": session, "report": report, "reroutes": node.rerouter.status()}


async def main(folder):
    folder.mkdir()
    login, origin = Akamai(folder), PretendOrigin()
    shutil.move(login.file, folder / "akamai.keys")
    await origin.start()
    origin.serve(MAIN, PLAYLISTS["main.m3u8"])
    running = Running(origin.url)
    async with aiohttp.ClientSession(raise_for_status=True) as http:
        listed = await play(await running.start("first", **settings_in(folder)), http, login)
    await running.stop("first")
    await origin.stop()
    for file in folder.iterdir():
        if file.name not in KEPT:
            file.unlink()
    json.dump(listed, sys.stdout)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1])))
