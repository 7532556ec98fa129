"""The figures of a known audience behind HAProxy, while a node loses power and all nodes restart. `-s` shows them."""

import asyncio
import json
import sys
import time
from collections import Counter

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from players.failover import audience
from players.failover.machines import ADMIN_PORT, VIEWERS, host, run_data_centre
from programs import run_edge

pytestmark = [needs("curl", "haproxy", "nginx", *PROGRAMS), pytest.mark.timeout(600), pytest.mark.nightly]

NODES = tuple(host(f"pune-{number}", "pune", number) for number in (1, 2, 3, 4))
BALANCER = host("balancer", "pune", 50)
URL = f"https://{BALANCER.address}"
AUDIENCE = {"/final/main.m3u8": 30, "/highlights/main.mpd": 12, "/studio/video.m3u8": 4}
DRAIN_S = 4
ONE_NAME = {"cmcd": "off", "headers": [["User-Agent", "one app"]]}


async def follow_counts(centre, steady, counts):
    """Each second, note what the nodes say that have been running for a while."""
    while True:
        for node in list(steady):
            if node in steady and (text := await centre.admin(node, "/v1/view")):
                viewers = json.loads(text)["viewers"]
                by_stream = {row["stream"]: row["viewers"] for row in viewers["by_stream"]}
                counts.append((time.time(), node.name, viewers["watching"], by_stream))
        await asyncio.sleep(1)


async def cause_faults(centre, steady):
    """Return when each machine has lost power or begun to restart."""
    faults = []
    for number, node in enumerate((NODES[0], *NODES)):
        steady.remove(node)
        faults.append((node.name, time.time()))
        if number == 0:
            await centre.cut_power(node)
            await asyncio.sleep(30)
            await centre.restore_power(node)
        else:
            await centre.restart(node)
        await centre.wait_for_nodes()
        await asyncio.sleep(5)
        steady.append(node)
        await asyncio.sleep(15 if number == 0 else 5)
    await asyncio.sleep(10)
    return faults


async def make_report(centre, began):
    """Print the text, write report.html, and return the JSON."""
    node = NODES[1]
    command = [sys.executable, "-m", "edge", "report", f"--since={time.time() - began + 10:.0f}s"]
    command += [f"--admin=http://{node.address}:{ADMIN_PORT}", f"--token-file={centre.folder / 'secret'}"]
    print("\n", await centre.run(node, *command, f"--html={centre.folder / 'report.html'}"))
    return json.loads(await centre.run(node, *command, "--output=json"))


@pytest.mark.parametrize(
    ("backend", "has_tokens", "access"),
    [
        pytest.param("embedded", False, {"cmcd": "off"}, id="plain"),
        pytest.param("embedded", False, {"cmcd": "query"}, id="cmcd"),
        pytest.param("nginx", True, {"cmcd": "query"}, id="nginx-tokens-cmcd"),
        pytest.param("nginx", True, ONE_NAME, id="nginx-tokens-one-name"),
    ],
)
async def test_figures_of_a_known_audience(tmp_path, backend, has_tokens, access):
    settings = {"cache_backend": backend, "public_zone_advertise": URL, "node_drain_s": DRAIN_S}
    if has_tokens:
        await run_edge("keygen", "--jwks", "HS256", "--to", keys := str(tmp_path / "keys.json"))
        settings |= {"signing_keys_file": keys, "signing_required_prefixes": "/"}
        access = access | {"key_file": keys}
    async with run_data_centre(tmp_path, (*NODES, BALANCER), round_trip_s=0.02) as centre:
        centre.start_nodes(NODES, routing_trusted_proxies=BALANCER.address, **settings)
        await centre.wait_for_nodes()
        await centre.start_haproxy(BALANCER)
        await asyncio.sleep(2)
        began = time.time()
        urls = [URL + stream for stream in Counter(AUDIENCE).elements()]
        order = json.dumps({"access": access | {"ca_file": str(centre.ca_file)}, "urls": urls})
        program = centre.start(VIEWERS, "audience", sys.executable, audience.__file__, order)
        await asyncio.sleep(audience.ARRIVAL_S + 12)
        steady, counts = list(NODES), []
        following = asyncio.create_task(follow_counts(centre, steady, counts))
        faults = await cause_faults(centre, steady)
        following.cancel()
        await asyncio.to_thread(program.stop)
        await asyncio.sleep(16)  # until the last viewer is forgotten, and that is stored
        report = await make_report(centre, began)
    players = json.loads((tmp_path / "viewers.audience.log").read_text())
    assert not any("gave_up" in player for player in players), "the machine may have been too slow"
    assert_sums(report, players)
    assert_timeline(report, faults)
    assert_live_counts(counts, began)


def assert_sums(report, players):
    rows = {row["name"]: row for row in report["streams"]} | {"": report["total"]}
    errors = {}
    for stream in ("", *AUDIENCE):
        own = [player for player in players if player["url"].endswith(stream)]
        errors[stream] = (
            rows[stream]["peak_viewers"] / len(own) - 1,
            60 * rows[stream]["viewer_minutes"] / sum(player["seconds"] for player in own) - 1,
            rows[stream]["sent_bytes"] / sum(player["bytes"] for player in own) - 1,
        )
        print("{}: peak {:+.1%}, minutes {:+.1%}, bytes {:+.2%}".format(stream or "all", *errors[stream]))
    for peak, minutes, size in errors.values():
        assert abs(peak) <= 0.05
        assert abs(minutes) <= 0.03
        assert abs(size) <= 0.01


def assert_timeline(report, faults):
    lines = [line for line in report["timeline"] if line["kind"] not in ("started", "returned")]
    assert [line["kind"] for line in lines] == ["lost"] + ["restarted"] * len(NODES)
    for line, (name, at) in zip(lines, faults, strict=True):
        print(f"{line['kind']} {name}: {line['time'] - at:+.1f} s")
        assert name in line["text"]
        assert line["time"] == pytest.approx(at + DRAIN_S * (line["kind"] == "restarted"), abs=3)


def assert_live_counts(counts, began):
    wrong = [(round(at - began), *rest) for at, *rest in counts if rest[-1] != AUDIENCE]
    totals = [watching for _, _, watching, _ in counts]
    print(
        f"\nlive: {min(totals)} to {max(totals)} in {len(counts)} answers; not exact:", *wrong[:40], sep="\n"
    )
    assert len(counts) > 200
    for _, _, watching, by_stream in counts:
        assert watching == pytest.approx(sum(AUDIENCE.values()), rel=0.05)
        assert {stream: by_stream.get(stream) for stream in AUDIENCE} == pytest.approx(AUDIENCE, rel=0.05)
