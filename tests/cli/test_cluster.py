"""Output of `edge members`, `view`, `origins` and `events` for fixed responses of a node."""

import orjson
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from msgspec.json import encode

from edge.cli.output import clock, date_and_clock
from edge.decide.origins.moves import Move, StreamFault
from programs import run_edge

TOKEN = "a long random token"


def member(name, status="alive", **fields):
    load = {"version": 7, "streams": 120, "mbps": 61.04, "rps": 240, "capacity": 200, "ratio": 0.6}
    return {
        "name": name,
        "status": status,
        "zone": name,
        "isp": "jio",
        "gossip": "127.0.0.1:1",
        "load": load | {"health": 100, "loop_lag_ms": 1, "age_s": 0.2},
        "link": {"rtt_ms": 1.25, "loss": 0.0},
        "reputation": 100,
    } | fields


ORIGINS = [
    {"url": "http://a:80", "priority": 1, "weight": 2, "up": True, "reason": ""}
    | {"requests": 90, "failures": 1, "checks": 7, "checks_failed": 0, "latency_ms": 12.3},
    {"url": "http://b:80", "priority": 2, "weight": 1, "up": False, "reason": "3 requests failed in a row"}
    | {"requests": 4, "failures": 4, "checks": 0, "checks_failed": 0, "latency_ms": None},
]
ORIGINS = [origin | {"service": "", "changed_at": ""} for origin in ORIGINS]
VIEW = {
    "self": "pune",
    "cluster": "demo",
    "version": 12,
    "members": [
        member("delhi"),
        member("pune", link=None),
        member("kolkata", "unreachable", load=None, link=None, zone=""),
    ],
    "origins": ORIGINS,
    "streams": [],
    "totals": {"members": 3, "alive": 2, "streams": 240, "mbps": 122.08, "rps": 480},
    "hot": [{"path": "/live/v540/1.m4s", "rate": 12.5, "nodes": 2}],
    "events": [{"id": 1, "time": 0.0, "kind": "unreachable", "node": "kolkata", "text": "no answer"}],
}
EVENTS = {
    "seen": [
        {"id": 1, "time": 3.0, "kind": "partition", "node": "pune", "text": "partition pune-1"},
        {"id": 2, "time": 9.0, "kind": "healed", "node": "pune", "text": "it ended [after 6 s]"},
    ],
    "events": [
        {"time": 5.0, "kind": "purge", "key": "prefix:/live/", "body": "hard", "origin": "delhi"}
        | {"reached": ["pune"], "members": 3}
    ],
}


@pytest.fixture
async def ask(tmp_path):
    """Runs `edge` commands against a server that returns `VIEW` and `EVENTS`, and requires `TOKEN`."""

    async def respond(request):
        if request.headers.get("Authorization") != f"Bearer {TOKEN}":
            return web.Response(status=401, text="token required\n")
        return web.json_response(EVENTS if request.path == "/v1/events" else VIEW)

    async def no_checks(_):
        return web.json_response({"streams": [], "unchecked": 0})

    app = web.Application()
    app.router.add_get("/v1/{name}", respond)
    app.router.add_get("/v1/origins/check", no_checks)

    async def run(*arguments, token=TOKEN):
        (tmp_path / "token").write_text(f"{token}\n")
        options = (f"--admin={server.make_url('')}", f"--token-file={tmp_path / 'token'}")
        return await run_edge(*arguments, *options)

    async with TestServer(app) as server:
        yield run


async def test_members_table(ask):
    assert [line.split() for line in (await ask("members")).output.splitlines()] == [
        ["NAME", "STATUS", "ZONE", "VIEWERS", "LOAD", "MBIT/S", "HEALTH", "RTT", "GOSSIP"],
        ["delhi", "alive", "delhi", "120", "60%", "61.0", "100", "1.2", "ms", "127.0.0.1:1"],
        ["pune", "alive", "pune", "120", "60%", "61.0", "100", "-", "127.0.0.1:1"],
        ["kolkata", "unreachable", "-", "-", "-", "-", "-", "-", "127.0.0.1:1"],
        ["2", "of", "3", "alive,", "as", "pune", "sees", "cluster", "demo"],
    ]


async def test_view_shows_totals_hot_segments_and_events(ask):
    lines = (await ask("view")).output.splitlines()
    assert "2 of 3 alive, 240 viewers, 122.1 Mb/s, 480 requests/s" in lines[0]
    assert ["/live/v540/1.m4s", "12.5", "2"] in [line.split() for line in lines]
    assert lines[-1].split() == ["unreachable", "no", "answer"]


async def test_origins_table(ask):
    _, up, down = [line.split() for line in (await ask("origins")).output.splitlines()]
    assert up == ["http://a:80", "up", "1", "2", "90", "1", "12", "ms", "7", "0"]
    assert down[:9] == ["http://b:80", "down", "2", "1", "4", "4", "-", "0", "0"]
    assert " ".join(down[9:]) == ORIGINS[1]["reason"]


async def test_origins_lists_stuck_and_moved_streams_as_text(ask, monkeypatch):
    moved = {"stream": "/a.m3u8", "service": "", "origin": "http://a:80", "reason": "frozen", "since": 10.0}
    moved |= {"stuck": False, "moved_to": "http://b:80", "aligned": False}
    stuck = moved | {"stream": "/[/red]\x1b[2J:smile:.mpd", "service": "tv", "origin": "", "reason": "gone"}
    stuck |= {"since": 20.0, "stuck": True, "moved_to": ""}
    monkeypatch.setitem(VIEW, "streams", [moved, stuck])
    titles, first, second = (
        " ".join(line.split()) for line in (await ask("origins")).output.splitlines()[4:]
    )
    assert titles == "SERVICE STREAM STATE SINCE WHAT"
    assert (
        first
        == f"tv /[/red]\ufffd[2J:smile:.mpd stuck {date_and_clock(20)} gone; no aligned origin has anything newer"
    )
    assert second == (
        f"- /a.m3u8 moved {date_and_clock(10)} frozen at http://a:80; moved to http://b:80; "
        "stays there, because the encoders are not aligned"
    )
    assert orjson.loads((await ask("origins", "--output=json")).output)["streams"] == [moved, stuck]


async def test_events_are_listed_by_time(ask):
    lines = (await ask("events")).output.splitlines()[1:]
    assert [line.split()[1:3] for line in lines] == [
        ["partition", "pune"],
        ["purge", "delhi"],
        ["healed", "pune"],
    ]
    assert "1 of 3 members" in lines[1]
    assert "[after 6 s]" in lines[2]  # not taken for markup
    assert len((await ask("events", "--last", "1")).output.splitlines()) == 2
    _, durable = (await ask("events", "--durable")).output.splitlines()
    assert " ".join(durable.split()[1:]) == "purge an operator purged prefix /live/ (hard) delhi 1 of 3"


async def test_moves_of_streams_are_listed_in_words(ask, monkeypatch):
    move = Move("http://b", "http://a", StreamFault.GONE, "/v.m3u8", 4.0, aligned=False)
    back = Move("", "http://b", StreamFault.GONE, "/v.m3u8", 4.0, aligned=True)
    cases = [
        (
            "override",
            encode(move).decode(),
            f"stream /a.m3u8 gone at http://a since {clock(4)}; moved to http://b, which is not aligned",
        ),
        ("override", encode(back).decode(), "stream /a.m3u8 returned to its usual origin"),
        ("override", '{"of":"a later version"}', 'stream/a.m3u8 {"of":"a later version"}'),
        ("user", encode(back).decode(), f"sent the event stream/a.m3u8: {encode(back).decode()}"),
    ]
    for kind, body, text in cases:
        event = EVENTS["events"][0] | {"kind": kind, "key": "stream/a.m3u8", "body": body}
        monkeypatch.setitem(EVENTS, "events", [event])
        for options in ((), ("--durable",)):
            assert text in (await ask("events", *options)).output


@pytest.mark.parametrize(
    ("command", "data"),
    [
        ("members", VIEW),
        ("view", VIEW),
        ("events", EVENTS),
        ("origins", {"self": "pune", "origins": ORIGINS, "streams": []}),
    ],
)
async def test_json_output(ask, command, data):
    assert orjson.loads((await ask(command, "--output", "json")).output) == data


async def test_response_to_a_wrong_token_is_shown(ask):
    result = await ask("members", token="another")
    assert result.exit_code == 2
    assert "answered 401: token required; check" in result.output
