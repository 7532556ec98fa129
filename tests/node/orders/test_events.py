"""Creating and processing durable events on one node."""

from dataclasses import replace

from admin.parts import durable_events, durable_events_of
from edge.decide.orders.table import CUSTOM_EVENTS, SCHEDULED_EVENTS
from edge.model import EventKind
from gossip.bench import Bench
from gossip.zones import Zones


def test_subscriber_gets_events_of_its_kind_and_prefix_once():
    events, received = durable_events(), []
    events.subscribe(
        replace(CUSTOM_EVENTS, prefix="match/"), lambda event: received.append((event.key, event.body))
    )
    events.subscribe(replace(SCHEDULED_EVENTS, prefix=""), received.append)
    events.create_user_event({"key": "match/toss", "body": "heads"})
    events.create_user_event({"key": "other", "body": "x"})
    events.process()
    events.create_user_event({"key": "match/toss", "body": "tails"})
    assert received == [("match/toss", "heads"), ("match/toss", "tails")]


def test_exception_in_a_subscriber_is_logged_and_the_event_acknowledged(caplog):
    events, received = durable_events(), []
    events.subscribe(CUSTOM_EVENTS, lambda _event: 1 / 0)
    events.subscribe(CUSTOM_EVENTS, lambda event: received.append(event.key))
    assert events.create_user_event({"key": "toss"})["reached"] == ["1"]
    assert (received, events.failures) == (["toss"], 1)
    assert "ZeroDivisionError" in caplog.text


def test_unknown_kind_of_purge_is_logged_and_acknowledged(caplog):
    bench = Bench()
    events = durable_events(bench)
    event = bench.node.create_event(EventKind.PURGE, "colour:blue", "hard", 60, 1.0)
    events.process()
    assert bench.node.reached(event) == ["1"]
    assert "purge colour:blue by 1 is ignored" in caplog.text


def test_minority_side_of_a_partition_is_reported():
    network = Zones({"mumbai": 2, "pune": 4})
    mumbai, pune = (durable_events_of(network.nodes[name]) for name in ("1", "3"))
    assert mumbai.minority_reason() == pune.minority_reason() == ""
    network.isolate("mumbai")
    network.run_until(lambda: all(network.partitions().values()))
    assert pune.minority_reason().startswith("a network partition has just begun")
    network.run(6)
    assert "minority side of a partition: 2 of 6 members are reachable" in mumbai.minority_reason()
    assert pune.minority_reason() == ""
    network.heal()
    network.run_until(lambda: mumbai.minority_reason() == "")
