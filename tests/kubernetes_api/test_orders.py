"""Operators' orders in a ConfigMap of a fake API server."""

import asyncio
import logging
import time
from contextlib import AsyncExitStack
from types import SimpleNamespace

import pytest

from edge.kubernetes import orders, orders_format
from edge.kubernetes.orders_format import DATA_KEY, decode_orders, encode_orders, within_limits
from edge.kubernetes.platform import AttachedNode, connect_kubernetes
from edge.model import Durable, EventKind
from edge.state.orders.events import EventLog
from edge.state.orders.revocations import NO_END, Revocation, Revocations
from kubernetes_api.conftest import settings
from kubernetes_api.fake_apiserver import CONFIG_MAP
from wait import until

YEAR_S = 365 * 86_400


class Pod:
    """The part of a gossip node that the store uses. edge-0 is the first live member."""

    def __init__(self, name, kubernetes, clock_ahead_s):
        self.name = name
        self.kubernetes = kubernetes
        self.clock_ahead_s = clock_ahead_s
        self.log = EventLog(1024, 16)
        self.revocations = Revocations()

    def wall_s(self, _):
        return time.time() + self.clock_ahead_s

    def durables(self):
        return self.log.events()

    def restore_events(self, events, now):
        for event in events:
            self.log.merge(event, int(1000 * self.wall_s(now)))

    def view(self):
        return SimpleNamespace(self_name=self.name, alive=[SimpleNamespace(name="edge-0")])

    async def command(self, event):
        self.restore_events([event], 0)
        return await self.kubernetes.save_orders(event)


@pytest.fixture
async def start(server):
    async with AsyncExitStack() as stack:

        async def start(name="edge-1", clock_ahead_s=0, config_map=CONFIG_MAP):
            config = settings(kubernetes__orders_config_map=config_map)
            pod = Pod(name, await stack.enter_async_context(connect_kubernetes(config)), clock_ahead_s)
            pod.kubernetes.attach(AttachedNode(pod, lambda _: None, lambda: None, pod.revocations))
            return pod

        yield start


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(orders, "CHECK_S", 0.2)
    monkeypatch.setattr(orders, "PAUSE_S", 0.05)
    monkeypatch.setattr(orders, "RETRY_S", (0.05, 0.1))


def order(key, age_s=0, ttl_s=3600, body="", kind=EventKind.OVERRIDE):
    return Durable(kind, key, int(1000 * (time.time() - age_s)) << 16, "edge-0", ttl_s, body)


def store(server, *events):
    server.config_map["data"] = {DATA_KEY: encode_orders(events)}


def stored(server):
    return set(decode_orders(server.config_map.get("data", {}).get(DATA_KEY, "")))


def warnings(caplog):
    records = [one for one in caplog.records if one.levelno >= logging.WARNING]
    assert not any(one.exc_info for one in records)
    return [one.getMessage() for one in records if one.name == orders.__name__]


async def test_a_new_pod_restores_what_commands_have_saved(server, start):
    events = {order("event:final", kind=EventKind.SCHEDULE), order("origins//http://b")}
    events |= {order("cdns/a"), order("monsoon/cluster")}
    first = await start()
    assert [await first.command(event) for event in events] == [""] * 4
    assert stored(server) == events
    second = await start()
    await until(lambda: set(second.durables()) == events)


async def test_other_events_are_neither_saved_nor_restored(server, start):
    planted = order("keys:use")
    store(server, planted)
    pod = await start("edge-0")
    others = [order("keys:a1"), order("forget/a"), order("prewarm:/a", kind=EventKind.SCHEDULE)]
    others.append(order("cdns/a", kind=EventKind.USER))
    assert [await pod.command(event) for event in others] == [""] * 4
    await until(lambda: server.requests.count("get") > 2)
    assert "update" not in server.requests
    assert planted not in pod.durables()


async def test_without_the_setting_nothing_is_requested(server, start):
    pod = await start(config_map="")
    assert await pod.command(order("cdns/a")) == ""
    assert "get" not in server.requests


async def test_simultaneous_commands_at_several_pods_are_all_saved(server, start):
    pods = [await start(f"edge-{number}") for number in range(3)]
    events = [order(f"cdns/{number}") for number in range(12)]
    results = await asyncio.gather(*(pods[n % 3].command(event) for n, event in enumerate(events)))
    assert results == [""] * 12
    assert stored(server) == set(events)


async def test_a_write_keeps_metadata_and_other_keys(server, start):
    metadata = {"labels": {"a": "b"}, "annotations": {"meta.helm.sh/release-name": "e"}, "finalizers": ["f"]}
    server.config_map["metadata"] |= metadata
    server.config_map |= {"data": {"note": "mine"}, "binaryData": {"b": "AA=="}}
    assert await (await start()).command(order("cdns/a")) == ""
    assert metadata.items() <= server.config_map["metadata"].items()
    assert (server.config_map["data"]["note"], server.config_map["binaryData"]) == ("mine", {"b": "AA=="})


@pytest.mark.parametrize("clock_ahead_s", [0, YEAR_S, -YEAR_S])
async def test_a_pod_that_knows_less_or_has_a_wrong_clock_removes_nothing(server, start, clock_ahead_s):
    known = {order("cdns/a"), order("cdns/b")}
    store(server, *known)
    pod = await start(clock_ahead_s=clock_ahead_s)
    own = order("cdns/c", age_s=-clock_ahead_s)
    assert await pod.command(order("cdns/a", age_s=YEAR_S + 1)) == await pod.command(own) == ""
    assert stored(server) == known | {own}


async def test_an_order_from_a_clock_that_was_ahead_is_replaced(server, start):
    store(server, order("cdns/a", age_s=-YEAR_S))
    event = order("cdns/a")
    assert await (await start()).command(event) == ""
    assert stored(server) == {event}


async def test_an_order_from_gossip_is_saved_and_then_the_pod_is_quiet(server, start):
    pod, renewed = await start(), order("cdns/a")
    await until(lambda: "get" in server.requests)
    pod.restore_events([renewed], 0)
    await until(lambda: stored(server) == {renewed})
    await asyncio.sleep(5 * orders.CHECK_S)
    assert (server.requests.count("get"), server.requests.count("update")) == (2, 1)


async def test_the_first_live_member_fills_an_emptied_config_map(server, start):
    event = order("cdns/a")
    await (await start("edge-0")).command(event)
    del server.config_map["data"]
    await until(lambda: stored(server) == {event})


async def test_a_removal_that_expires_during_an_outage_is_still_saved(server, start):
    store(server, order("monsoon/cluster", age_s=10, body="on"))
    pod = await start()
    await until(pod.durables)
    server.errors["get"] = 503
    removal = order("monsoon/cluster", ttl_s=60, body="off")
    assert "the pod keeps trying" in await pod.command(removal)
    pod.clock_ahead_s = 120
    assert pod.log.expire(int(1000 * pod.wall_s(0))) == [removal]
    server.errors = {}
    await until(lambda: stored(server) == {removal})
    assert pod.durables() == []


async def test_a_silent_api_server_delays_a_command_only_briefly(server, start, monkeypatch):
    monkeypatch.setattr(orders, "CHECK_S", 1000)
    saved, event = order("cdns/a"), order("cdns/b")
    store(server, saved)
    server.is_silent.set()
    pod, began = await start(), time.monotonic()
    assert "no response within 2.5 s" in await pod.command(event)
    assert time.monotonic() - began < 3
    server.is_silent.clear()
    await until(lambda: stored(server) == set(pod.durables()) == {saved, event})


@pytest.mark.parametrize(
    ("errors", "text", "reason", "hint"),
    [
        ({"get": 403}, "", "denied", "grant it `get` and `update`"),
        ({"update": 403}, "", "denied", "grant it `get` and `update`"),
        ({"get": 404}, "", "missing", "does not exist; create it"),
        ({"update": 409}, "", "failed", "the pod keeps trying"),
        ({}, '{"version": 1, "eve', "damaged", "correct or remove its key orders.json"),
        ({}, '{"version": 1, "events": [[2]]}', "damaged", "correct or remove its key orders.json"),
        ({}, '{"version": 2, "events": {}}', "newer", "format 2 instead of 1"),
    ],
)
async def test_a_problem_is_logged_once_and_ends_by_itself(server, start, caplog, errors, text, reason, hint):
    server.errors, server.config_map["data"] = errors, {DATA_KEY: text}
    pod, event = await start(), order("cdns/a")
    assert hint in await pod.command(event)
    await until(lambda: pod.kubernetes.order_errors[reason] > 2)
    assert [hint in one for one in warnings(caplog)] == [True]
    assert server.config_map["data"] == {DATA_KEY: text}
    server.errors, server.config_map["data"] = {}, {}
    await until(lambda: stored(server) == {event})


async def test_a_full_config_map_drops_what_expires_first(server, start, monkeypatch, caplog):
    monkeypatch.setattr(orders_format, "ORDERS_MAX", 2)
    lasting, new = order("cdns/a"), order("cdns/c")
    store(server, lasting, order("cdns/b", age_s=7200))
    pod = await start()
    assert (await pod.command(new), warnings(caplog)) == ("", [])
    assert "is full" in await pod.command(order("cdns/d", ttl_s=60))
    assert stored(server) == {lasting, new}


def test_the_largest_orders_stay_within_the_size_limit():
    kept = within_limits([order(f"cdns/{number:0500}", body='"' * 512) for number in range(1024)])
    assert 0 <= orders_format.SIZE_MAX_BYTES - len(encode_orders(kept)) < 2000


async def test_the_latest_revocations_are_kept_if_not_all_fit(server, start, caplog):
    first = await start("edge-0")
    for number in range(20_000):
        first.revocations.merge(f"{number:016x}", Revocation(1_800_000_000_000 + number, NO_END, NO_END))
    await until(lambda: "no room for older revocations" in "".join(warnings(caplog)))
    assert await first.command(order("cdns/a", body="a" * 500)) == ""
    assert sum(map(len, server.config_map["data"].values())) < 1_000_000
    new = await start()
    await until(lambda: not new.kubernetes.lacks_orders)
    assert f"{19_999:016x}" in new.revocations
    assert 15_000 < new.revocations.revoked < 20_000
