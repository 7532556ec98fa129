"""Viewers find their zones through a real resolver, also in a partition and after a zone has lost power.

`-s` shows the times.
"""

import asyncio
import re
import signal
import sys
import time
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from loadtest.load.nodes.network import PROGRAMS, Host
from needs import CHROMIUM, needs
from players.failover import watching
from players.failover.machines import ADMIN_PORT, VIEWERS, host, run_data_centre
from players.failover.resolver import DOMAIN, RESOLVER, ROOT_SERVER, delegate, start_resolver
from players.failover.viewers import run_browser
from wait import until

pytestmark = needs("curl", "ffmpeg", "kdig", "npm", "unbound", CHROMIUM, *PROGRAMS)

PUNE, MUMBAI = host("pune-1", "pune", 1), host("mumbai-1", "mumbai", 2)
DELHI = host("delhi-1", "delhi", 3)._replace(region="north")
NAME_SERVERS = (PUNE, DELHI)
IN_MUMBAI, IN_DELHI = Host("in-mumbai", "", "", "", "10.77.10.1"), Host("in-delhi", "", "", "", "10.77.11.1")
HOMES = {VIEWERS: PUNE, IN_MUMBAI: MUMBAI, IN_DELHI: DELHI}
PLACES = "10.77.8.0/22 pune\n10.77.10.0/24 mumbai\n10.77.11.0/24 delhi\n"
PATH = "/v1/route/live/video.m3u8"
ENTRY, OF_PUNE = NAMES = (DOMAIN, f"pune.{DOMAIN}")
TTL_S = 10  # the default
RECOVERY_MAX_S = 150


@asynccontextmanager
async def three_zones(folder, **more):
    """Mumbai has nginx."""
    (folder / "places").write_text(PLACES)
    settings = {
        "dns_domain": DOMAIN,
        "dns_servers": ",".join(one.address for one in NAME_SERVERS),
        "routing_places_file": folder / "places",
        **more,
    }
    async with run_data_centre(
        folder, (PUNE, MUMBAI, DELHI, IN_MUMBAI, IN_DELHI, RESOLVER, ROOT_SERVER)
    ) as centre:
        centre.start_nodes(NAME_SERVERS, dns_bind="[::]:53", **settings)
        centre.start_nodes([MUMBAI], cache_backend="nginx", **settings)
        start_resolver(centre, NAME_SERVERS)
        await centre.wait_for_nodes()
        await wait_for_all_zones(centre)
        yield centre


async def wait_for_answers(centre, server, expected):
    """Wait until a name server leads the viewers of each city, and the name of their zone, to these machines."""
    questions = [
        (name, "A", f"+subnet={one.address}")
        for one, home in HOMES.items()
        for name in (ENTRY, f"{home.zone}.{DOMAIN}")
    ]
    command = f"kdig @{server.address} +short {' '.join(map(' '.join, questions))}; true"

    async def is_right():
        found = (await centre.run(server, "sh", "-c", command)).split()
        return found == [one.address for one in expected for _ in range(2)]

    await until(is_right, every_s=0.1)


async def wait_for_all_zones(centre):
    for server in NAME_SERVERS:
        await wait_for_answers(centre, server, HOMES.values())


async def wait_for_findings(centre, *texts):
    """Wait until `edge doctor` says all this about DNS, although no stream plays."""
    command = f"{sys.executable} -m edge doctor https://{ENTRY}:1{PATH} --token-file={centre.folder}/secret"
    command += f" --admin=http://{DELHI.address}:{ADMIN_PORT}; true"

    async def has_all():
        output = await centre.run(IN_DELHI, "sh", "-c", command)
        return all(text in output for text in texts)

    await until(has_all)


async def all_are_served_at_home(centre):
    """Whether the viewers of each city get the playlist from their zone, also from the resolver's cache."""
    curl = f"curl -sko/dev/null --noproxy '*' -w '%{{http_code}} %{{remote_ip}}' https://{ENTRY}{PATH}; true"
    found = [await centre.run(viewer, "sh", "-c", curl) for viewer in [*HOMES] * 2]
    return found == [f"200 {home.address}" for home in HOMES.values()] * 2


class Ffmpeg:
    """Started as docs/dns.md says."""

    def __init__(self, centre, name):
        source = f"-rw_timeout {TTL_S + 5}000000 -i https://{name}{PATH}"
        options = f"-nostdin -nostats {source} -map 0:v:0 -c copy -f null -"
        self._program = centre.start(VIEWERS, name, "env", "no_proxy=*", "ffmpeg", *options.split())
        self._log = centre.folder / f"{VIEWERS.name}.{name}.log"

    async def pause_between_segments(self):
        """Stop it while it sleeps until the next playlist is due. It cannot go on after a part of a segment."""

        def is_paused():
            before = self._log.read_text()
            waits_in = Path(f"/proc/{self._program.pid}/wchan").read_text()
            if "No longer receiving" not in before or "nanosleep" not in waits_in:
                return False  # it still tries all bitrates, or it downloads
            self._program.signal(signal.SIGSTOP)
            if self._log.read_text() == before:  # it logs each request first
                return True
            self.resume()
            return False

        await until(is_paused)

    def resume(self):
        self._program.signal(signal.SIGCONT)

    async def plays_after(self, time_s):
        """Wait until it has media from after this time."""

        def has_played():
            text = self._log.read_text()
            assert "muxing overhead" not in text, text  # it has ended
            return len({one for one in re.findall(r"/(\d+)\.m4s", text) if 2 * int(one) > time_s}) > 1

        await until(has_played, RECOVERY_MAX_S, every_s=0.2)


async def lose_pune(centre, ffmpegs, players):
    """Cut its power, and wait until all players have new media."""

    async def report(what, waiting):
        await waiting
        print(f"\n{what} after {time.time() - cut_at:.1f} s")  # noqa: T201

    await asyncio.gather(*(one.pause_between_segments() for one in ffmpegs))
    cut_at = time.time()
    await centre.cut_power(PUNE)
    for one in ffmpegs:
        one.resume()
    await asyncio.gather(*(report(f"{name} plays again", wait(cut_at)) for name, wait in players.items()))


async def start_hls_js(open_viewer, name):
    """Returns a function like `Ffmpeg.plays_after`."""
    viewer = await open_viewer("hls.js", "live")
    await viewer.play(f"https://{name}{PATH}", with_options=True, file="dns.md")
    await watching.wait_until_steady([viewer])
    assert (viewer.latest_node, sum(one.redirects for one in viewer.requests)) == (PUNE.name, 0)

    async def plays_after(time_s):
        async def has_played():
            state = await viewer.state()
            assert not state["fatal"], (time.time() - time_s, state)
            return time.time() - state["latency_s"] > time_s + 2 and viewer.latest_node == MUMBAI.name

        await until(has_played, RECOVERY_MAX_S, every_s=0.25)

    return plays_after


async def test_one_name_leads_to_the_nearest_zone_that_works(tmp_path, speed_limit):
    async with three_zones(tmp_path) as centre:
        await until(lambda: all_are_served_at_home(centre))
        await wait_for_findings(centre, "is delegated to its name servers")

        cut = centre.network.disconnect((DELHI,), (PUNE, MUMBAI))
        await wait_for_answers(centre, DELHI, (DELHI, DELHI, DELHI))
        await wait_for_answers(centre, PUNE, (PUNE, MUMBAI, PUNE))
        await wait_for_findings(centre, f"give different addresses for delhi.{DOMAIN}")
        centre.network.repair(cut)
        await wait_for_all_zones(centre)

        cut_at = time.monotonic()
        await centre.cut_power(PUNE)
        await wait_for_answers(centre, DELHI, (MUMBAI, MUMBAI, DELHI))
        print(f"\nno answer names Pune after {(took_s := time.monotonic() - cut_at):.1f} s")  # noqa: T201
        speed_limit(took_s, 3)

        await delegate(centre, (MUMBAI, DELHI))
        await wait_for_findings(
            centre,
            f"{PUNE.address} does not answer by UDP",
            f"Add these records to it: ns1.{DOMAIN}. IN A {PUNE.address}\n",
            f"has the record ns1.{DOMAIN}. IN A {MUMBAI.address},",
        )


@pytest.mark.nightly
async def test_without_steering_players_play_again_once_the_name_leads_to_another_zone(tmp_path):
    async with (
        three_zones(tmp_path, steering_enabled="false") as centre,
        run_browser(centre, {}) as open_viewer,
    ):
        await until(lambda: all_are_served_at_home(centre))
        ffmpegs = {name: Ffmpeg(centre, name) for name in NAMES}
        players = {f"ffmpeg at {name}": one.plays_after for name, one in ffmpegs.items()}
        for name in NAMES:
            players[f"hls.js at {name}"] = await start_hls_js(open_viewer, name)
        await lose_pune(centre, ffmpegs.values(), players)


@pytest.mark.nightly
async def test_with_steering_players_who_began_at_the_entry_go_on_without_a_stall(tmp_path):
    report = watching.Report()
    async with (
        three_zones(tmp_path, steering_enabled="true") as centre,
        run_browser(centre, {}) as open_viewer,
    ):
        await until(lambda: all_are_served_at_home(centre))
        viewers = await watching.start_steered_viewers(
            open_viewer, f"https://{ENTRY}", PUNE, with_options=True
        )
        await centre.cut_power(PUNE)
        await report.watch("With steering and the published options, Pune lost power", viewers)
    report.assert_no_stall()
    assert PUNE.name not in {viewer.latest_node for viewer in viewers}
