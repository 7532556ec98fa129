"""`edge top`: rendered screens, and the command in a real terminal."""

import asyncio
import fcntl
import io
import os
import pty
import signal
import struct
import sys
import termios
import time
from dataclasses import replace

import orjson
import pytest
from rich.console import Console

from edge.cli.top_data import SORTS, HitRatio, ServiceRates, build_snapshot, sort_rows
from edge.cli.top_screen import Outage, TerminalSize, render
from programs import run_edge
from speed import least_cpu_s
from viewer_summaries import CAPPED, CUT_OFF, MOVED, SILENT, WELL, by_stream, unwell
from wait import PATIENCE_S, until

CLEAR = {"mode": "clear", "level": 0, "reason": "", "shortages": []}


def member(name, ratio, status="alive", **fields):
    load = {"streams": round(100 * (ratio or 0)), "mbps": 61.04, "capacity": 100, "ratio": ratio, "level": 0}
    return {
        "name": name,
        "status": status,
        "zone": "west",
        "load": None if ratio is None else load | {"age_s": 0.2},
        "link": {"rtt_ms": 1.25, "loss": 0.0},
        "top": [{"path": "/live/v540/1.m4s", "rate": 3.0}],
        "reputation": 100,
        "quarantined": False,
    } | fields


def view(*members, partition=None, viewers=WELL):
    loads = [member["load"] for member in members if member["status"] == "alive" and member["load"]]
    return {
        "self": members[0]["name"],
        "cluster": "demo",
        "uptime_s": 185.0,
        "totals": {"streams": sum(load["streams"] for load in loads), "mbps": 122.1, "rps": 480},
        "bandwidth": {"text": "250 Mb/s learned (mumbai); still unknown (pune)", "advice": "teach it"},
        "partition": partition,
        "viewers": viewers,
        "members": list(members),
        "hot": [{"path": "/live/v540/1.m4s", "rate": 12.5, "nodes": 2}],
        "events": [{"id": n, "time": 0.0, "kind": "joined", "text": f"node {n} joined"} for n in range(40)],
    }


PARTITIONED = view(
    member("mumbai", 0.95, link=None),
    member("pune", 0.5, link={"rtt_ms": 3.0, "loss": 0.12}),
    member("delhi", 0.99, "unreachable", zone="north"),
    partition={"id": "mumbai-1", "age_s": 12, "settled": True, "majority": True, "island": ["mumbai", "pune"]}
    | {"lost": ["delhi"], "lost_zones": {"north": 1}},
)
LARGE = view(  # 300 nodes
    *(member(f"edge-{n:03}", n / 300, "suspect" if n % 50 == 0 else "alive") for n in range(1, 300)),
    member("edge-000", None),
)


def draw(data, width, height, *, monsoon=CLEAR, outage=None):
    """The lines on a terminal of this size."""
    console = Console(width=width, file=io.StringIO(), highlight=False)
    with console.capture() as capture:
        console.print(
            render(build_snapshot(data, monsoon, 0.97), "load", TerminalSize(width, height), outage)
        )
    return capture.get().splitlines()


def test_screen_begins_with_the_answers_about_viewers():
    assert draw(PARTITIONED, 80, 24)[1:6] == [
        "Viewers       145, 72% of the 200 who fit without a bitrate cap",
        "In trouble    ok: none",
        "Refused       ok: none",
        "Live streams  ok: 1 advancing; /live/a.m3u8",
        "Where         ok: nowhere",
    ]


def test_unreachable_node_has_no_viewers():
    members = [member | {"status": "unreachable"} for member in PARTITIONED["members"]]
    rows = build_snapshot(PARTITIONED | {"members": members, "partition": None}, CLEAR, None).rows
    assert {(row.streams, row.ratio) for row in rows} == {(None, None)}
    assert any(row.age_s is not None for row in rows)


def test_mode_is_explained_by_present_conditions_if_the_node_tells_them():
    old = CLEAR | {"mode": "watch", "reason": "the cluster is partitioned"}
    assert "watch, level 0: the cluster is partitioned" in draw(PARTITIONED, 80, None, monsoon=old)
    new = old | {"conditions": "9% of probes are not answered"}
    assert "watch, level 0: 9% of probes are not answered" in draw(PARTITIONED, 80, None, monsoon=new)


def test_problems_have_their_reason_and_next_step():
    assert draw(PARTITIONED | {"viewers": unwell("pune")}, 80, None)[2:12] == [
        "In trouble    critical: 25%, 300 viewers; segments arrive too late (290); their",
        "              stream stands still (10)",
        "              → edge monsoon status, runbook EdgeViewersInTrouble",
        "Refused       warning: 3.2%, 40 viewers; their token is invalid",
        "              → edge keys, runbook EdgeTokensRefused",
        "Live streams  critical: 1 stuck, 1 more advancing; /live/pune.m3u8 in pune",
        "              → edge origins, runbook EdgeStreamStuck",
        "Where         critical: segments arrive too late in pune/jio 75%; their stream",
        "              stands still in no zone 1.2%",
        "3 nodes: 2 alive, 1 unreachable   mode clear 0   hottest /live/v540/1.m4s",
    ]


def test_caps_and_moved_streams_are_warnings():
    assert draw(PARTITIONED | {"viewers": WELL | CAPPED | MOVED}, 100, None)[4:9] == [
        "Live streams  warning: 1 moved; /live/a.m3u8 now comes from http://b",
        "              → edge origins, runbook EdgeStreamMoved",
        "Where         ok: nowhere",
        "Capped        warning: 50%, 600 viewers; 300 kbit/s in pune/jio (600): players stalled there",
        "              → edge quality",
    ]


def test_in_a_partition_only_problems_are_certain():
    lines = draw(PARTITIONED | {"viewers": WELL | CUT_OFF}, 80, 24)
    assert lines[2] == "In trouble    unknown: on this side, none"
    assert lines[6] == "Other side    unknown: had 23 viewers, 20 not seen since; cut off or down: goa"
    lines = draw(PARTITIONED | {"viewers": unwell("pune") | CUT_OFF}, 80, 24)
    assert lines[2].startswith("In trouble    critical: on this side, 25%")


def test_largest_streams_are_named_as_text_and_the_rest_is_added_up():
    data = PARTITIONED | {"viewers": WELL | {"by_stream": by_stream(5, "[red]\x1b" + "x" * 99)}}
    lines = draw(data, 100, 24)
    assert lines[2].split()[1].startswith("/[red]")
    assert lines[2].endswith("x-1/main.m3u8  mumbai 2,000, pune 1,000")
    assert lines[5].split() == ["1,350", "other", "streams"]
    assert "\x1b" not in "".join(lines)
    assert "x-5/main.m3u8" in draw(data, 100, None)[6]


def test_trouble_without_a_place_is_scattered():
    lines = draw(PARTITIONED | {"viewers": unwell("pune") | {"places": []}}, 80, 24)
    assert "Where         ok: scattered; no zone stands out" in lines


def test_partition_is_described_and_lost_nodes_are_marked():
    lines = draw(PARTITIONED, 80, 24)
    assert "up 3 min 5 s" in lines[0]
    assert lines[6].startswith("3 nodes: 2 alive, 1 unreachable")
    assert "Partition for 12 s: this side, 2 of 3 nodes, is the majority; lost: north 1" in lines[7]
    assert lines[8] == "Traffic       122.1 Mb/s  480 requests/s  hits 97% here"
    assert lines[9] == "Bandwidth     250 Mb/s learned (mumbai); still unknown (pune)"
    assert [line.split() for line in lines[11:15]] == [
        ["NAME", "ZONE", "STATUS", "LOAD", "VIEWERS", "LVL", "AGE", "RTT"],
        ["mumbai", "west", "alive", "███████▋", "95%", "95", "0", "0.2s", "this"],
        ["pune", "west", "alive", "████····", "50%", "50", "0", "0.2s", "12%", "lost"],
        ["delhi", "north", "partitioned", "███████▉", "99%", "99", "0", "0.2s", "1.2", "ms"],
    ]
    assert lines[-1].endswith("node 39 joined")


@pytest.mark.parametrize(("width", "height"), [(80, 24), (140, 50), (60, 12)])
@pytest.mark.parametrize(
    "data",
    [
        PARTITIONED,
        LARGE,
        LARGE | {"partition": PARTITIONED["partition"], "viewers": unwell("長い " * 99)},
        LARGE | {"partition": PARTITIONED["partition"], "viewers": unwell("a") | CAPPED | CUT_OFF},
        LARGE | {"viewers": WELL | {"by_stream": by_stream(50, "長い" * 99)}},
    ],
    ids=["partitioned", "large", "unwell", "everything", "streams"],
)
def test_screen_fits_the_terminal(data, width, height):
    degraded = CLEAR | {"mode": "monsoon", "level": 2, "reason": "a long reason " * 20}
    outage = Outage("http://127.0.0.1:1", time.time() - 75, "Connection refused")
    for lines in (draw(data, width, height), draw(data, width, height, monsoon=degraded, outage=outage)):
        assert len(lines) <= height or height == 12  # a smaller terminal cuts the end
        assert max(map(len, lines)) <= width


@pytest.mark.speed
@pytest.mark.nightly
def test_hidden_nodes_cost_little_time():
    assert least_cpu_s(draw, LARGE, 140, 50) < least_cpu_s(draw, LARGE, 140, None) / 3


def test_hidden_nodes_are_counted_by_status():
    lines = draw(LARGE, 140, 50)
    rows = [line for line in lines if line.startswith("edge-")]
    [hidden] = [line for line in lines if line.startswith("…")]
    assert rows[0].startswith("edge-299")
    assert len(rows) + int(hidden.split()[1]) == 300
    assert "5 suspect" in hidden
    assert sum("joined" in line for line in lines) >= 3
    assert len(draw(LARGE, 200, None)) > 300  # without a height, all are shown


@pytest.mark.parametrize("width", [78, 80, 107, 108, 140])
def test_numbers_are_never_truncated(width):
    data = view(*(member(f"edge-hyderabad-{n}", 0.5, zone="hyderabad") for n in range(3)))
    rows = [line for line in draw(data, width, 24) if " hyderabad alive " in line]
    assert len(rows) == 3
    for row in rows:
        assert " 50% " in row
        assert " 0.2s " in row
        assert ("/live/v540/1.m4s" in row) is (width >= 108)


def test_sort_orders():
    rows = build_snapshot(LARGE, CLEAR, None).rows
    names = {sort: [row.name for row in sort_rows(rows, sort)] for sort in SORTS}
    suspects = [f"edge-{number:03}" for number in (250, 200, 150, 100, 50)]
    assert names["load"][:2] == ["edge-299", "edge-298"]
    assert names["load"][-7:] == ["edge-001", "edge-000", *suspects]
    assert names["name"] == sorted(names["name"])
    assert names["age"][0] == "edge-000"  # it has not reported any load
    assert names["status"][0] == "edge-250"


def test_control_characters_and_markup_are_not_interpreted():
    text = "\x1b[2J[red]"
    data = view(member(text, 0.5, zone=text, top=[{"path": text, "rate": 1.0}]))
    data["viewers"] = unwell(text)
    data["events"][-1]["text"] = data["cluster"] = text
    screen = "\n".join(draw(data, 140, 40, monsoon=CLEAR | {"mode": "watch", "reason": text}))
    assert "\x1b" not in screen
    assert screen.count("�[2J[red]") == 10


def test_the_first_shortage_takes_the_line_of_the_reason():
    failing = {"what": "the origin fails", "whom": "viewers of /\x1b[red]", "remedy": "copies are served"}
    status = CLEAR | {"mode": "monsoon", "level": 2, "reason": "fills fail"}
    before = draw(PARTITIONED, 100, 24, monsoon=status)
    lines = draw(PARTITIONED, 100, 24, monsoon=status | {"shortages": [failing, failing]})
    assert lines[8] == "1 of 2 shortages: the origin fails; for viewers of /\ufffd[red]: copies are served"
    assert (before[8], len(before)) == ("monsoon, level 2: fills fail", len(lines))


def test_hit_ratio_covers_the_last_samples():
    ratio = HitRatio(2)
    assert ratio.update(0, 0) is None
    assert ratio.update(100, 50) == 0.5
    assert ratio.update(200, 150) == 0.75
    assert ratio.update(300, 250) == 1
    assert ratio.update(10, 1) == 0.1  # the node has restarted


def test_services_are_shown_with_their_recent_requests():
    rates = ServiceRates(2)

    def totals(name, requests, hits):
        return {"name": name, "requests": requests, "hits": hits, "served_bytes": 1_000_000 * requests}

    assert rates.update(10.0, [totals("live", 100, 50)])[0].rps == 10  # since the start
    services = rates.update(12.0, [totals("live", 104, 54), totals("images", 20, 0), totals("vod", 0, 0)])
    assert [(one.name, one.rps, one.mbps, one.hit_ratio) for one in services] == [
        ("images", 10, 80, 0),
        ("live", 2, 16, 1),
        ("vod", 0, 0, None),
    ]
    snapshot = replace(build_snapshot(PARTITIONED, CLEAR, None), services=services)
    console = Console(width=60, file=io.StringIO())
    console.print(render(snapshot, "load", TerminalSize(60, 24)))
    lines = console.file.getvalue().splitlines()
    assert lines[7] == "services here: images 10/s hits 0%, live 2/s hits 100%, vod…"
    assert rates.update(1.0, [totals("live", 3, 3)])[0].rps == 3  # the node has restarted


async def test_once_prints_one_screen_or_json(running):
    node = await running.start("pune")
    command = ("top", "--once", f"--admin={node.member.admin}")
    output = (await run_edge(*command)).output
    assert "1 node: 1 alive" in output
    assert "In trouble    ok: none" in output
    data = orjson.loads((await run_edge(*command, "--output=json")).output)
    assert (data["head"]["node"], data["silence"]) == ("pune", None)
    assert [row["name"] for row in data["rows"]] == ["pune"]
    assert data["viewers"].keys() == WELL.keys()


class Terminal:
    """Runs a command in a terminal and collects its output."""

    def __init__(self, width, height):
        self.output = ""
        self._controller, self._terminal = pty.openpty()
        fcntl.ioctl(self._terminal, termios.TIOCSWINSZ, struct.pack("HHHH", height, width, 0, 0))

    async def run(self, *command):
        asyncio.get_running_loop().add_reader(self._controller, self._read)
        return await asyncio.create_subprocess_exec(
            *command,
            stdin=self._terminal,
            stdout=self._terminal,
            stderr=self._terminal,
            env=os.environ | {"TERM": "xterm-256color", "COLUMNS": "", "LINES": ""},
            start_new_session=True,
        )

    def press(self, key):
        os.write(self._controller, key.encode())

    def settings(self):
        return termios.tcgetattr(self._terminal)

    def close(self):
        asyncio.get_running_loop().remove_reader(self._controller)
        os.close(self._controller)
        os.close(self._terminal)

    def _read(self):
        self.output += os.read(self._controller, 65536).decode(errors="replace")


async def test_full_screen_reacts_to_keys_and_restores_the_terminal(running):
    node = await running.start("pune")
    terminal = Terminal(100, 30)
    settings = terminal.settings()
    process = await terminal.run(
        *(sys.executable, "-m", "edge", "top", "--every=0.1", f"--admin={node.member.admin}")
    )
    try:
        await until(lambda: "as pune sees it" in terminal.output)
        terminal.press("n")
        await until(lambda: "by name" in terminal.output)
        await running.crash("pune")
        await until(lambda: "No answer from" in terminal.output)
        process.send_signal(signal.SIGINT)
        assert await asyncio.wait_for(process.wait(), PATIENCE_S) == 0
        await until(lambda: "\x1b[?1049l" in terminal.output)  # leaves the alternate screen
        assert terminal.settings() == settings
        assert "Traceback" not in terminal.output
    finally:
        if process.returncode is None:
            process.kill()
        terminal.close()


def test_silent_viewers_are_shown_apart_and_missing_ones_as_a_share():
    cut_off = {"unknown": CUT_OFF["unknown"] | {"share": 0.25}}
    text = " ".join(" ".join(draw(PARTITIONED | {"viewers": WELL | SILENT | cut_off}, 160, 40)).split())
    assert "Silent unknown: on this side, 60 viewers in goa stopped at once" in text
    assert "20 not seen since (25% of all)" in text
