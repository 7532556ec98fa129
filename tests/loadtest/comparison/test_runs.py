"""The comparison with real processes: faults hit HTTP, the baseline works, and the command leaves nothing behind."""

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path
from unittest.mock import patch
from urllib.parse import urlsplit

import psutil
import pytest
from click.testing import CliRunner

from comparison_results import result
from edge.player.access import Ticket
from loadtest.checks.comparison.command import comparison_command
from loadtest.checks.comparison.deployment import PROGRAMS, Deployment, deploy
from loadtest.checks.comparison.paths.plan import HOST
from loadtest.checks.comparison.run import Run, run_together
from loadtest.checks.comparison.scenarios import SCENARIOS, Parameters
from loadtest.checks.comparison.systems import BASELINE, OVERFLOW, TUNED
from loadtest.checks.comparison.topology import (
    BACKUP_ORIGIN,
    CACHES,
    ORIGIN,
    STREAM_PATH,
    TROUBLED,
    ZONES,
    read_ladder,
    url_of,
    zone_url,
)
from loadtest.load.drive.arrivals import address_in
from needs import needs
from programs import has_ended, output_of
from wait import PATIENCE_S, until

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.integration,
    needs(*PROGRAMS),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

COMMAND = (sys.executable, "-m", "loadtest", "comparison")
OTHER = ZONES[1]
TIMED_OUT = 28  # exit status of curl


@pytest.fixture
def start_baseline(tmp_path):
    """Starts the baseline for a scenario, and causes its faults."""
    with ExitStack() as stack:

        def start(scenario, system=BASELINE, **parameters):
            trouble = SCENARIOS[scenario].trouble(Parameters(**parameters))
            deployment = stack.enter_context(deploy(system, trouble, tmp_path / "out"))
            deployment.wait_until_ready()
            deployment.cause_trouble()
            return deployment

        yield start


@pytest.fixture
def connect():
    """Gives the client of a viewer with an address. From then on, the test opens its sockets on their host."""

    def create_client(deployment, address, host=TROUBLED.viewers):
        with deployment.network.namespace_file(host).open() as namespace:
            os.setns(namespace)
        ticket = Ticket(deployment.access(http1=False), 0, address=address)
        return stack.enter_context(closing(ticket.create_client(())))

    with ExitStack() as stack:
        stack.callback(os.setns, stack.enter_context(Path("/proc/thread-self/ns/net").open()))
        yield create_client


async def get(client, url):
    response = await client.get(url)
    assert (response.status, response.problem) == (200, "")
    return response


def segment(age, rendition="v360"):
    """The path of a segment, counted back from one that was published a moment ago."""
    return f"/live/{rendition}/{int(time.time()) // 2 - 2 - age}.m4s"


def curl(deployment, client, server, *paths, within_s=PATIENCE_S):
    """Requests one after another; the status and the size of each response, and the seconds that they took in all."""
    command = ["curl", "--silent", "--noproxy", "*", "--max-time", str(within_s)]
    command += ["--write-out", "%{http_code} %{size_download} %{time_total}\n"]
    command += ["--cacert", str(deployment.certificate)]
    url = zone_url(TROUBLED) if server == TROUBLED.balancer else url_of(server)
    command += [word for path in paths for word in ("--output", os.devnull, url + path)]
    prefix = deployment.network.command_prefix(client)
    done = subprocess.run([*prefix, *command], capture_output=True, timeout=2 * PATIENCE_S, check=False)
    assert done.returncode in (0, TIMED_OUT), done
    statuses, sizes, times = zip(*(line.split() for line in done.stdout.splitlines()), strict=True)
    return [int(one) for one in statuses], sum(map(int, sizes)), sum(map(float, times))


def test_baseline_caches_whatever_the_query_and_viewers_have_delay(start_baseline):
    baseline, path = start_baseline("flash-crowd"), segment(0)
    paths = [f"{path}?CMCD=sid%3D{viewer}" for viewer in range(7)]
    statuses, _, took_s = curl(baseline, TROUBLED.viewers, TROUBLED.balancer, *paths)
    assert statuses == [200] * 7
    assert 1 <= baseline.origin_requests() <= len(CACHES)  # more than one after a timeout on a busy machine
    assert took_s > (2 + 7) * 0.1  # with the handshakes of TCP and TLS


@pytest.mark.parametrize(("system", "algorithm"), [(BASELINE, "cubic"), (TUNED, "bbr")])
async def test_each_viewer_has_one_connection_with_the_systems_tcp(
    start_baseline, connect, system, algorithm
):
    async def watch(number):
        client = connect(baseline, address_in(TROUBLED.network.address, number))
        for at_once in (2, 3, 1):
            await asyncio.gather(*(get(client, zone_url(TROUBLED) + segment(0)) for _ in range(at_once)))

    baseline = start_baseline("flash-crowd", system)
    await asyncio.gather(*map(watch, range(8)))
    await watch(8)
    prefix = baseline.network.command_prefix(TROUBLED.balancer)
    sockets = await output_of(*prefix, "ss", "-tinHO", "dst", TROUBLED.network.address)
    assert [algorithm in line.split() for line in sockets.splitlines()] == [True] * 9
    assert ("initcwnd 32" in await output_of(*prefix, "ip", "route")) == system.is_tuned


async def test_first_viewer_of_plain_caches_waits_for_the_origin_and_nothing_is_prefetched(tmp_path):
    options = "--system=baseline-tuned", "--runs=1", f"--out={tmp_path}"
    await output_of(*COMMAND, "highlight", *options, within_s=4 * PATIENCE_S)
    clip, rewind = json.loads((tmp_path / "first-viewer/report.json").read_text())["runs"]
    for run in (clip, rewind):
        assert run["first_ms"] - run["warm_ms"] > 400  # three or four misses of 200 ms
        assert (run["failed_starts"], run["prefetched_bytes"], run["empty_zone_bytes"]) == (0, 0, 0)


@pytest.mark.speed
def test_thin_link_slows_http_of_one_zone(start_baseline, speed_limit):
    baseline = start_baseline("thin-link", origin_link=0.2)
    path, link_kbps = segment(0), 0.2 * read_ladder().sum_kbps
    statuses, size_bytes, took_s = curl(baseline, TROUBLED.caches[0], ORIGIN, path)
    assert statuses == [200]
    assert 8 * size_bytes / 1000 / took_s < 1.05 * link_kbps
    speed_limit(took_s, 2 * 8 * size_bytes / 1000 / link_kbps)
    statuses, _, elsewhere_s = curl(baseline, OTHER.caches[0], ORIGIN, path)
    assert statuses == [200]
    speed_limit(elsewhere_s, took_s / 5)


def test_cut_stops_http_and_baseline_fills_from_another_zone(start_baseline):
    baseline = start_baseline("origin-cut")
    for cache in TROUBLED.caches:
        assert curl(baseline, cache, ORIGIN, segment(0), within_s=0.5)[0] == [0]
    assert baseline.origin_requests() == 0
    assert curl(baseline, TROUBLED.viewers, TROUBLED.balancer, *map(segment, range(4)))[0] == [200] * 4


def test_baseline_serves_all_requests_without_a_node_and_then_uses_other_zones(start_baseline):
    baseline = start_baseline("node-lost")
    assert curl(baseline, TROUBLED.viewers, TROUBLED.caches[0], segment(0), within_s=0.5)[0] == [0]
    # In the moment in which HAProxy gives up a cache, it ends the requests that are waiting for it.
    baseline.wait_until(lambda: baseline.is_down(TROUBLED.balancer, TROUBLED.caches[0]), "the health checks")
    assert curl(baseline, TROUBLED.viewers, TROUBLED.balancer, *map(segment, range(4)))[0] == [200] * 4
    baseline.network.disconnect((TROUBLED.balancer,), TROUBLED.caches)
    baseline.wait_until(lambda: baseline.is_down(TROUBLED.balancer, TROUBLED.caches[1]), "the health checks")
    assert curl(baseline, TROUBLED.viewers, TROUBLED.balancer, segment(0))[0] == [200]


def test_baseline_gets_from_the_backup_what_the_frozen_origin_lacks(start_baseline):
    baseline, cache = start_baseline("frozen-origin"), TROUBLED.caches[0]
    later = segment(-3)
    baseline.wait_until(lambda: curl(baseline, cache, BACKUP_ORIGIN, later)[0] == [200], "a later segment")
    before = baseline.origin_requests()
    assert curl(baseline, cache, ORIGIN, "/live/v360/playlist.m3u8", later)[0] == [200, 404]
    assert curl(baseline, cache, BACKUP_ORIGIN, later)[0] == [200]
    assert baseline.origin_requests() == before + 3
    assert curl(baseline, TROUBLED.viewers, TROUBLED.balancer, later)[0] == [200]


def test_second_balancer_takes_the_address_of_the_zone(start_baseline):
    baseline = start_baseline("balancer-lost")
    assert curl(baseline, OTHER.caches[0], TROUBLED.balancer, "/v1/ready")[0] == [200]
    assert "Entering MASTER" in (baseline.out / "mumbai-lb-2.keepalived.log").read_text()


async def test_command_plays_the_same_sessions_with_both_systems(tmp_path):
    options = (
        "--system=baseline",
        "--system=edge",
        "--seconds=8",
        "--seeds=1",
        "--cores=3",
        f"--out={tmp_path}",
    )
    table = await output_of(*COMMAND, "origin-cut", *options, within_s=4 * PATIENCE_S)
    report = json.loads((tmp_path / "report.json").read_text())
    baseline, edge = report["runs"]
    assert (baseline["system"], edge["system"]) == ("baseline", "edge")
    assert baseline["everyone"]["sessions"] == edge["everyone"]["sessions"] >= 36
    for run in (baseline, edge):
        assert run["elsewhere"]["watched_s"] > 0
        assert run["origin_bytes"] > 1000 * run["origin_requests"] > 0
    assert f"no worse: {report['is_no_worse']['origin-cut']}" in table.splitlines()[-1]
    assert "edge_" in (tmp_path / "origin-cut/edge/1/mumbai-1.metrics").read_text()


@pytest.mark.parametrize("http1", [False, True])
def test_each_session_comes_from_a_network_of_its_own(tmp_path, http1):
    def record_addresses(deployment):
        check_programs(deployment)
        command = [*deployment.network.command_prefix(TROUBLED.balancer), "ss", "-tinHO"]
        sockets = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        rtts_ms.update(re.findall(r" (10\.91\.\d+)\.\d+:.* minrtt:(\d+)", sockets))

    rtts_ms = {}
    check_programs = Deployment.check_programs
    with patch.object(Deployment, "check_programs", record_addresses):
        run = Run(SCENARIOS["peak-5x"], BASELINE, 1)
        [outcome] = run_together([run], Parameters(seconds=12, http1=http1), tmp_path)
    assert len(rtts_ms) >= 32
    assert min(map(int, rtts_ms.values())) >= 99
    assert 0.2 < outcome.peak.sent_share < 1.2  # the limited links have carried it


async def test_overflow_spreads_new_sessions_above_its_limit_and_redirects_only_once(start_baseline, connect):
    async def begin(number, query=""):
        """The response to a new session in Mumbai."""
        client = connect(rival, address_in(TROUBLED.network.address, number))
        response = await get(client, zone_url(TROUBLED) + STREAM_PATH + query)
        assert b"#EXTM3U" in response.body
        return response

    rival = start_baseline("peak-5x", OVERFLOW)  # its limit is 9
    responses = await asyncio.gather(*map(begin, range(39)))
    zones = Counter(urlsplit(response.url).hostname for response in responses)
    assert zones == {zone.balancer.address: pytest.approx(13, abs=1) for zone in ZONES}
    assert max(response.redirects for response in responses) == 1
    responses = await asyncio.gather(*(begin(50 + number, "?overflow=1") for number in range(5)))
    assert {response.redirects for response in responses} == {0}
    await asyncio.sleep(7)  # all have left
    assert {response.redirects for response in await asyncio.gather(*map(begin, range(9)))} == {0}


def test_a_second_peak_has_the_same_sessions_and_only_its_own_figures(tmp_path):
    run = Run(SCENARIOS["peak-2x"], BASELINE, 1)
    [first] = run_together([run], Parameters(seconds=12), tmp_path / "one")
    [second] = run_together([run], Parameters(seconds=12, peaks=2), tmp_path / "two")
    earlier = json.loads(
        (tmp_path / "two/peak-2x/baseline/1/mumbai-viewers-first-peak.report.json").read_text()
    )
    assert earlier["counts"]["sessions"] > 20
    assert second.everyone.sessions == first.everyone.sessions
    assert second.origin_requests == pytest.approx(first.origin_requests, rel=0.3)
    assert second.peak.sent_share == pytest.approx(first.peak.sent_share, rel=0.5)
    assert (first.peak.is_second, second.peak.is_second) == (False, True)


async def test_loss_drops_single_packets_until_the_repair(start_baseline):
    async def download():
        """The bytes that came, and the packets and bytes that were dropped."""
        _, size_bytes, _ = curl(baseline, HOST, TROUBLED.balancer, *[segment(0)] * 20)
        rules = await output_of(*baseline.network.command_prefix(HOST), "nft", "list", "ruleset")
        return size_bytes, *map(int, re.search(r"packets (\d+) bytes (\d+)", rules).groups())

    baseline = start_baseline("monsoon-loss", TUNED)
    size_bytes, lost, lost_bytes = await download()
    assert 0.005 < lost_bytes / size_bytes < 0.05
    assert lost_bytes <= 1500 * lost
    baseline.repair_path()
    assert (await download())[1:] == (0, 0)


async def test_viewer_connects_from_their_own_address(start_baseline, connect):
    baseline = start_baseline("bad-peering")
    addresses = ["10.80.0.1", "10.80.1.1", "10.81.0.1"]
    for client in [connect(baseline, address, HOST) for address in addresses] * 2:
        await get(client, zone_url(TROUBLED) + segment(0))
    sockets = await output_of(*baseline.network.command_prefix(TROUBLED.balancer), "ss", "-tnH")
    assert sorted(re.findall(r"10\.8[\d.]+", sockets)) == addresses


@pytest.mark.speed
async def test_bad_peering_hits_one_provider_until_the_repair(tmp_path):
    options = (
        "--system=baseline-tuned",
        "--seeds=1",
        "--fault-seconds=12",
        "--peering-onset-seconds=0",
        "--back-seconds=10",
        f"--out={tmp_path}",
    )
    await output_of(*COMMAND, "bad-peering", *options, within_s=4 * PATIENCE_S)
    groups = json.loads((tmp_path / "report.json").read_text())["runs"][0]["groups"]
    assert min(groups[player]["stalled_s"] for player in ("hls.js", "Media3")) > 12
    assert (groups["others"]["well_s"], groups["others"]["moved"]) == (0, 0)
    timelines = json.loads((tmp_path / "bad-peering/baseline-tuned/1/timelines.json").read_text())
    last = [viewer["seconds"]["61"] for viewer in timelines if "61" in viewer["seconds"]]
    assert sum(second["kbps"] > 700 and not second["stalled_s"] for second in last) >= 30


async def test_ctrl_c_leaves_no_process_and_no_file(tmp_path, tmp_path_factory):
    temporary = tmp_path_factory.mktemp("t")
    command = await asyncio.create_subprocess_exec(
        *COMMAND,
        "node-lost",
        "--system=baseline",
        f"--out={tmp_path}",
        env=os.environ | {"TMPDIR": str(temporary)},
    )
    try:
        await until(lambda: list(tmp_path.glob("*/*/*/delhi-viewers.drive.log")))
        started = psutil.Process(command.pid).children(recursive=True)
        assert "nginx" in {process.name() for process in started}
        assert any("/sbin/haproxy" in " ".join(process.cmdline()) for process in started)
        assert os.listdir(temporary)  # noqa: PTH208
    finally:
        command.send_signal(signal.SIGINT)
        assert await asyncio.wait_for(command.wait(), PATIENCE_S) == 1
    await until(lambda: all(map(has_ended, started)))
    assert not os.listdir(temporary)  # noqa: PTH208


def test_resume_keeps_the_runs_that_can_be_judged(tmp_path, monkeypatch):
    def run_together(runs, *_):
        started.extend((run.system.name, run.seed) for run in runs)
        shares = {"scenario": "node-lost", "busy_share": 1.0 if len(started) == 8 else 0.5}
        return [result(run.system.name, 0, seeds=(run.seed,), **shares) for run in runs]

    def invoke(*options):
        return CliRunner().invoke(
            comparison_command, ["node-lost", "--cores=2", f"--out={tmp_path}", *options]
        )

    started = []
    monkeypatch.setattr("loadtest.checks.comparison.command.run_together", run_together)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    assert "cannot read" in str(invoke("--resume").exception)
    assert "too slow" in invoke().stdout
    assert "other parameters" in str(invoke("--resume", "--seconds=5").exception)
    assert "no worse: met" in invoke("--resume").stdout
    assert started[9:] == [("edge", 2)]
    assert "baseline-overflow" not in dict(started)
    invoke("peak-2x")
    assert "baseline-overflow" in dict(started)


def test_command_says_what_it_needs(monkeypatch):
    def error(*arguments):
        return str(CliRunner().invoke(comparison_command, arguments).exception)

    assert error("node-lost", "--write").startswith("--write: the page shows all runs")
    monkeypatch.setattr("shutil.which", lambda program: None if program == "haproxy3" else program)
    assert error().startswith("comparison: needs haproxy3; on Debian: apt-get install keepalived")
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    assert error() == "comparison: needs root for its network namespaces; run it with sudo"
