"""Commands and webhooks that run on custom events, with real scripts and a real HTTP server."""

import os
from functools import partial

import psutil
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.model import ConfigError, Durable, EventKind
from edge.node.orders import event_handlers
from http_client import metric_lines
from wait import until

BODY = "$(id) 'heads' \"&\n*"


@pytest.fixture
def script(tmp_path):
    """Writes shell scripts, and returns their paths."""

    def write(name, *lines):
        path = tmp_path / name
        path.write_text("\n".join(["#!/bin/sh", f"PATH={os.defpath}", *lines, ""]))
        path.chmod(0o755)
        return path

    return write


@pytest.fixture
async def hooks():
    """A server that records the messages of its webhooks; `/fail` and `/moved` do not accept them."""
    received = []

    async def receive(request):
        received.append((request.path_qs, await request.json()))
        return web.Response(status={"/fail": 500, "/moved": 302}.get(request.path, 204))

    app = web.Application()
    app.router.add_post("/{path}", receive)
    async with TestServer(app) as server:
        server.received = received
        yield server


async def handled(http, node, result):
    """How many events the handlers of a node got with this result."""
    prefix = f'edge_events_handled_total{{outcome="{result}"}} '
    [count] = [line for line in await metric_lines(http, node) if line.startswith(prefix)]
    return float(count.removeprefix(prefix))


async def test_each_node_runs_its_handlers_once(running, http, script, hooks, tmp_path):
    record = script("record", f'printf "%s|" "$#" "$@" >> {tmp_path}/calls')
    url = hooks.make_url("/hook?token=a=b")
    settings = {"node__event_handlers": f"cue={record}, cue={url}"}
    first, second = await running.start_nodes("a", "b", **settings)
    first.events.create_user_event({"key": "other"})
    event = first.events.create_user_event({"key": "cue", "body": BODY})
    for node in (first, second):
        await until(lambda node=node: node._event_handlers.results["done"] == 2)
        assert await handled(http, node, "done") == 2
    assert (tmp_path / "calls").read_text() == f"2|cue|{BODY}|" * 2
    message = {name: event[name] for name in ("key", "body", "origin", "time")}
    assert hooks.received == [("/hook?token=a=b", message)] * 2


async def test_restarted_node_handles_unexpired_events_again(running, script, tmp_path):
    record = script("record", f'echo "$2" >> {tmp_path}/calls')
    await running.start("a")
    await running.start("b", node__event_handlers=f"cue={record}")
    running.nodes["b"].events.create_user_event({"key": "cue", "body": "on"})
    await until(lambda: running.nodes["b"]._event_handlers.results["done"])
    await until(running.nodes["a"].gossip.durables)
    await running.stop("b")
    del running.nodes["b"]
    node = await running.start("b", node__event_handlers=f"cue={record}")
    await until(lambda: node._event_handlers.results["done"])
    assert (tmp_path / "calls").read_text() == "on\non\n"


async def test_slow_handler_delays_neither_acknowledgements_nor_other_handlers(running, script, tmp_path):
    slow = script(
        "slow", f'echo "$2" >> {tmp_path}/calls', f"until [ -e {tmp_path}/go ]; do sleep 0.01; done"
    )
    (tmp_path / "calls").touch()
    quick = script("quick")
    first, second = await running.start_nodes("a", "b", node__event_handlers=f"slow={slow},quick={quick}")
    for body in "12":
        first.events.create_user_event({"key": "slow", "body": body})
        await until(lambda body=body: [event.body for event in second.gossip.durables()] == [body])
    first.events.create_user_event({"key": "quick"})
    await until(lambda: all(event["reached"] == ["a", "b"] for event in first.events.to_json()))
    await until(lambda: first._event_handlers.results["done"] == second._event_handlers.results["done"] == 1)
    await until(lambda: (tmp_path / "calls").read_text() == "1\n1\n")  # the second event waits for the first
    (tmp_path / "go").touch()
    await until(lambda: first._event_handlers.results["done"] == second._event_handlers.results["done"] == 3)
    assert sorted((tmp_path / "calls").read_text().split()) == ["1", "1", "2", "2"]


@pytest.mark.parametrize(
    ("target", "body", "problem"),
    [
        ("{folder}/fail", "", "{folder}/fail failed to handle event cue: exit status 3"),
        ("{folder}/fail", "\0", "{folder}/fail failed to handle event cue: embedded null byte"),
        ("{folder}/hang", "", "{folder}/hang failed to handle event cue: it took longer than 0 s"),
        ("{folder}/text", "", "{folder}/text failed to handle event cue: [Errno 8] Exec format error"),
        ("{url}/fail", "", "{url} failed to handle event cue: status 500"),
        ("{url}/moved?token=x", "", "{url} failed to handle event cue: status 302"),
        ("http://u:p@127.0.0.1:1/x", "", "http://127.0.0.1:1 failed to handle event cue: Cannot connect"),
    ],
)
async def test_failure_is_logged_and_counted(
    running, http, script, hooks, tmp_path, caplog, monkeypatch, target, body, problem
):
    script("fail", "exit 3")
    script("hang", "(sleep 600; :) & wait")
    script("text").write_bytes(b"\0")
    if target.endswith("hang"):  # the others must have time to fail for their own reason
        monkeypatch.setattr(event_handlers, "TIMEOUT_S", 0.3)
    places = {"folder": tmp_path, "url": str(hooks.make_url("/")).rstrip("/")}
    node = await running.start("a", node__event_handlers=f"cue={target.format(**places)}")
    node.events.create_user_event({"key": "cue", "body": body})
    await until(lambda: node._event_handlers.results["failed"])
    [warning] = [one for one in caplog.records if one.name == event_handlers.__name__]
    assert (warning.levelname, warning.getMessage()[: len(problem.format(**places))]) == (
        "WARNING",
        problem.format(**places),
    )
    assert await handled(http, node, "failed") == 1
    if target.endswith("hang"):
        processes = partial(psutil.process_iter, ["cmdline"], ())
        await until(lambda: not any(f"{tmp_path}/hang" in one.info["cmdline"] for one in processes()))


async def test_oldest_waiting_events_are_dropped(running, http, script, tmp_path, monkeypatch):
    monkeypatch.setattr(event_handlers, "WAITING_MAX", 2)
    record = script("record", f'echo "$2" >> {tmp_path}/calls')
    node = await running.start("a", node__event_handlers=f"cue={record}")
    for number in range(5):  # without a pause in which a handler could start
        node.events.create_user_event({"key": "cue", "body": str(number)})
    await until(lambda: node._event_handlers.results["done"] == 2)
    assert await handled(http, node, "dropped") == 3
    assert (tmp_path / "calls").read_text() == "3\n4\n"


async def test_event_that_arrives_again_is_not_handled_again(running, script):
    node = await running.start("a", node__event_handlers=f"cue={script('nothing')}")
    events = [Durable(EventKind.USER, "cue", at, "b", 60) for at in (2, 2, 1, 3)]
    for event in events:
        node.events._call_handlers(event)
    await until(lambda: node._event_handlers.results["done"] == 2)


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        ("cue", "'cue' is not an event handler; use KEY=COMMAND or KEY=URL"),
        ("=/bin/true", "'=/bin/true' is not an event handler"),
        ("cue=/no/such", "the command '/no/such' does not exist; name an executable file"),
        ("cue=/etc/passwd", "the command '/etc/passwd' is not an executable file"),
        ("cue=/bin/echo hello", "the command '/bin/echo hello' does not exist"),
        ("cue=ftp://127.0.0.1/", "'ftp://127.0.0.1/' is not a valid URL; use e.g. https://"),
        ("cue=http://:80", "'http://:80' is not a valid URL"),
    ],
)
async def test_bad_entry_is_refused_at_the_start(running, entry, problem):
    with pytest.raises(ConfigError) as error:
        await running.start("a", node__event_handlers=f"cue=/bin/sh,{entry}")
    assert problem in str(error.value)
    assert "node.event_handlers[1]" in str(error.value)
