import asyncio
import logging
import time

import pytest

from edge.kubernetes import events
from edge.kubernetes.events import BURST, QUEUE_MAX, EventWriter, Pod
from edge.kubernetes.platform import LOSS_MIN_S, connect_kubernetes
from edge.kubernetes.resources import ApiError
from edge.model import GossipEvent, UrgentEvent
from kubernetes_api.conftest import OWN, settings
from kubernetes_api.fake_apiserver import NAMESPACE, pod
from wait import until


@pytest.fixture
async def kubernetes(server):
    await server.put("edge-a", pod(OWN, uid="uid-0"))
    async with connect_kubernetes(settings(kubernetes__node_name="kubelet-1")) as kubernetes:
        await kubernetes.zone()
        yield kubernetes


async def test_event_refers_to_the_pod(server, kubernetes):
    kubernetes.write("Partition", "2 of 5 members are reachable", "Warning")
    [event] = await until(lambda: server.events)
    assert event["involvedObject"] == {
        "apiVersion": "v1",
        "kind": "Pod",
        "name": "edge-0",
        "namespace": NAMESPACE,
        "uid": "uid-0",
    }
    assert (event["reason"], event["type"]) == ("Partition", "Warning")
    assert event["message"] == "2 of 5 members are reachable"
    assert event["source"] == {"component": "edge", "host": "kubelet-1"}
    assert event["metadata"]["name"].startswith("edge-0.")
    assert event["firstTimestamp"] == event["lastTimestamp"]


async def test_name_conflict_is_an_event_that_is_sent_before_the_shutdown(server):
    async with connect_kubernetes(settings()) as kubernetes:
        kubernetes.on_gossip_event(GossipEvent("joined", "edge-1", "edge-1 joined", 0.0))
        kubernetes.on_gossip_event(
            UrgentEvent("conflict", "edge-0", "another process gossips as edge-0", 0.0)
        )
    assert [event["reason"] for event in server.events] == ["NameConflict"]


async def test_a_partition_is_an_event_only_if_it_lasts(server, kubernetes):
    for name, seconds in (("short", 0.1), ("long", LOSS_MIN_S + 1), ("short", 0.1)):
        kubernetes.on_gossip_event(UrgentEvent("partition", "edge-0", name, 0.0))
        await asyncio.sleep(seconds)
        kubernetes.on_gossip_event(GossipEvent("healed", "edge-0", name, 0.0))
    await asyncio.sleep(2 * LOSS_MIN_S)
    await until(lambda: len(server.events) >= 2)
    told = [(event["reason"], event["message"]) for event in server.events]
    assert told == [("Partition", "long"), ("PartitionOver", "long")]


async def test_events_can_be_turned_off(server):
    async with connect_kubernetes(settings(kubernetes__events="false")) as kubernetes:
        kubernetes.write("Partition", "not sent")
    assert "event" not in server.requests


async def test_missing_permission_is_logged_once(server, kubernetes, caplog):
    caplog.set_level(logging.INFO)
    server.errors["event"] = 403
    kubernetes.write("Partition", "one")
    kubernetes.write("Partition", "two")
    await until(lambda: kubernetes.event_writer.dropped == 2)
    [record] = [record for record in caplog.records if record.name == events.__name__]
    assert "grant the service account `create` on `events` (403: cannot event)" in record.getMessage()
    server.errors = {}
    kubernetes.write("Healed", "three")
    await until(lambda: kubernetes.event_writer.written == 1)


class EventSink:
    """Receives Events, or fails."""

    def __init__(self):
        self.messages = []
        self.failures_left = 0
        self.is_open = asyncio.Event()
        self.is_open.set()

    async def __call__(self, event):
        await self.is_open.wait()
        if self.failures_left:
            self.failures_left -= 1
            raise ApiError(0, "down")
        self.messages.append(event["message"])


@pytest.fixture
async def sink():
    return EventSink()


@pytest.fixture
async def writer(sink):
    writer = EventWriter(sink, lambda: Pod("edge-0", NAMESPACE))
    task = asyncio.create_task(writer.run())
    yield writer
    task.cancel()


async def test_full_queue_drops_the_oldest_events(sink, writer):
    sink.is_open.clear()
    for number in range(QUEUE_MAX + 5):
        writer.write("Partition", str(number))
    assert writer.dropped == 5
    sink.is_open.set()
    await until(lambda: len(sink.messages) == BURST)
    assert sink.messages == [str(number) for number in range(5, 5 + BURST)]


async def test_rate_limit_after_a_burst(sink, writer, monkeypatch):
    for number in range(BURST + 2):
        writer.write("Partition", str(number))
    await until(lambda: len(sink.messages) == BURST)
    await writer.flush(0.05)
    assert len(sink.messages) == BURST
    assert writer._bucket.wait_s(time.monotonic()) > events.INTERVAL_S


async def test_event_is_retried_until_it_is_too_old(sink, writer, monkeypatch):
    monkeypatch.setattr(events, "RETRY_S", (0.01, 0.02))
    sink.failures_left = 3
    writer.write("Partition", "late")
    await until(lambda: sink.messages == ["late"])
    monkeypatch.setattr(events, "AGE_MAX_S", 0.05)
    sink.failures_left = 1000
    writer.write("Partition", "too late")
    await until(lambda: writer.dropped == 1)
