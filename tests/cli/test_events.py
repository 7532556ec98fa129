"""Progress of a durable event, as `edge purge`, `edge event` and `edge keys` print it."""

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.cli.events import describe_progress
from edge.cli.output import make_console, plain_table
from programs import run_edge

NAMES = [f"n{number:02}" for number in range(14)]


@pytest.mark.parametrize(
    ("members", "confirmed_ms", "expected"),
    [
        pytest.param(
            3,
            {"a": 0, "b": 30, "c": 8},
            [
                "purge url:/a: applied by 3 of 3 members",
                "half of the nodes confirmed within 8 ms; the slowest, b, after 30 ms",
            ],
            id="all",
        ),
        pytest.param(
            3,
            {"a": 0},
            [
                "purge url:/a: applied by 1 of 3 members",
                "not confirmed yet: n00, n01; they apply it as soon as they receive it",
            ],
            id="less than half",
        ),
        pytest.param(
            14,
            {"a": 1, "b": 2},
            [
                "purge url:/a: applied by 2 of 14 members",
                "not confirmed yet: n00, n01, n02, n03, n04, n05, n06, n07, n08, n09 and 2 more; "
                "they apply it as soon as they receive it",
            ],
            id="many missing",
        ),
    ],
)
def test_progress_of_a_durable_event(members, confirmed_ms, expected):
    event = {"kind": "purge", "key": "url:/a", "members": members, "acted_ms": confirmed_ms}
    event |= {"reached": list(confirmed_ms), "missing": NAMES[: members - len(confirmed_ms)]}
    assert describe_progress(event) == expected


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("wait", "node_is_gone", "exit_code"),
    [
        ([], False, 0),
        (["--wait=0"], False, 0),
        (["--wait=0.2"], False, 1),
        ([], True, 0),
        (["--wait=0.2"], True, 2),
    ],
)
async def test_only_wait_requires_that_all_nodes_confirm_a_custom_event(wait, node_is_gone, exit_code):
    event = {
        "kind": "user",
        "key": "cue",
        "members": 2,
        "acted_ms": {"a": 0},
        "reached": ["a"],
        "missing": ["b"],
    }
    asked = []

    async def accept(request):
        return web.json_response(event, status=202)

    async def confirm(request):
        asked.append(request)
        return web.Response(status=503) if node_is_gone else web.json_response({"events": [event]})

    app = web.Application()
    app.add_routes([web.post("/v1/events", accept), web.get("/v1/events", confirm)])
    async with TestServer(app) as server:
        result = await run_edge("event", f"--admin={server.host}:{server.port}", "cue", *wait)
    assert result.exit_code == exit_code, result.output
    assert bool(asked) is (wait != ["--wait=0"])
    assert ("user cue: applied by 1 of 2 members" in result.output) is (exit_code < 2)


def test_event_cannot_control_the_terminal(capsys):
    table = plain_table(texts=("WHAT",))
    table.add_row("\x1b[2Jcleared\nsecond line")
    make_console().print(table)
    assert capsys.readouterr().out.splitlines()[1].strip() == "\ufffd[2Jcleared\ufffdsecond line"
