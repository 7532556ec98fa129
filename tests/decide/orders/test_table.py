"""The table of orders. Keys and bodies are stored and sent, so they are written out here."""

import pytest

from edge.config.origins import OriginServer
from edge.decide.orders import table
from edge.decide.orders.cdn_changes import CdnChange
from edge.decide.orders.origin_changes import OriginChange
from edge.decide.orders.schedule import ScheduledEvent, create_announcement
from edge.decide.orders.table import OrderType, RenewedBy, Text, is_saved_in_kubernetes, is_stored
from edge.decide.origins.moves import Move, OriginChoice, StreamFault, StreamMove
from edge.decide.overload.common_link import LearnedLimit
from edge.decide.overload.override import Override
from edge.decide.routing.reroutes import Reroute
from edge.model import Durable, EventKind

MOVE = Move("http://b", "http://a", StreamFault.FAILING, "/live/v.m3u8", 5.0, aligned=True)
MOVE_BODY = '{"to":"http://b","left":"http://a","reason":"failing","playlist":"/live/v.m3u8","since":5.0,"aligned":true}'
WRITTEN = [
    (table.OVERRIDES, Override("zone", "pune", 3, 9), "monsoon/zone/pune", '{"level":3,"until_ms":9}'),
    (
        table.ORIGIN_CHANGES,
        OriginChange("", OriginServer("http://b:8080"), "drain"),
        "origins//http://b:8080",
        '{"action":"drain","priority":1,"weight":1}',
    ),
    (
        table.ORIGIN_CHOICES,
        OriginChoice("/a", "http://b", 5.0),
        "origins/stream:/a",
        '{"path":"/a","origin":"http://b","at":5.0}',
    ),
    (
        table.CDN_CHANGES,
        CdnChange("b", "add", {"percent": 5}),
        "cdns/b",
        '{"action":"add","settings":{"percent":5}}',
    ),
    (
        table.SCHEDULED_EVENTS,
        ScheduledEvent("final", 1, 2, paths=("/a",)),
        "event:final",
        '{"at_ms":1,"peak":2,"paths":["/a"]}',
    ),
    (table.ANNOUNCEMENTS, create_announcement("/a", "pune", 1), "prewarm:pune:/a", '{"at_ms":1}'),
    (table.SIGNING_KEYS, Text("live/k1", ""), "signing-keys/live/k1", ""),
    (table.KEY_COMMANDS, Text("use", "secret"), "keys:use", "secret"),
    (table.FORGOTTEN_MEMBERS, Text("pune-1", "7"), "forget/pune-1", "7"),
    (table.CUSTOM_EVENTS, Text("monsoon/toss", "heads"), "monsoon/toss", "heads"),
    (table.MOVES, StreamMove.decided_in("pune", "/live/", MOVE), "stream/live/?zone=pune", MOVE_BODY),
    (
        table.REROUTES,
        Reroute(("a/b", "jio"), "a", 4, 1, 2, 50),
        "reroute/a%2Fb/jio",
        '[["a/b","jio"],"a",4,1,2,50,"trying",[],0,0]',
    ),
    (
        table.BANDWIDTHS,
        LearnedLimit("pune", 4800, 2),
        "bandwidth/pune",
        '{"node":"pune","kbps":4800,"nodes":2}',
    ),
    (table.RESTARTS, Text("live/", "prefix"), "restart/live/", "prefix"),
]
EVENTS = [Durable(order_type.kind, key, 1, "", 60, body) for order_type, _, key, body in WRITTEN]


def test_every_type_is_listed_and_has_an_example():
    defined = [value for value in vars(table).values() if isinstance(value, OrderType)]
    assert set(defined) == set(table.ORDER_TYPES) == {row[0] for row in WRITTEN}


@pytest.mark.parametrize(("order_type", "order", "key", "body"), WRITTEN, ids=[row[2] for row in WRITTEN])
def test_an_order_is_written_and_read_as_ever_and_by_no_other_type(order_type, order, key, body):
    assert order_type.write(order) == (key, body)
    event = Durable(order_type.kind, key, 1, "", 60, body)
    assert {one: read for one in table.ORDER_TYPES if (read := one.read(event))} == {order_type: order}


def test_only_commands_with_keys_are_not_stored():
    assert [event.key for event in EVENTS if not is_stored(event)] == ["keys:use"]


def test_the_config_map_gets_only_what_operators_have_set():
    saved = [event.key for event in EVENTS if is_saved_in_kubernetes(event)]
    assert saved == [
        "monsoon/zone/pune",
        "origins//http://b:8080",
        "origins/stream:/a",
        "cdns/b",
        "event:final",
    ]


def test_an_order_of_a_later_version_is_stored_but_not_shown_in_the_config_map():
    event = Durable(EventKind.OVERRIDE, "later/secret", 1, "", 60, "")
    assert (is_stored(event), is_saved_in_kubernetes(event)) == (True, False)


async def test_a_node_can_judge_each_type_that_the_cluster_renews(running):
    node = await running.start("pune")
    assert set(node.order_effects) == {one for one in table.ORDER_TYPES if one.renewal is RenewedBy.CLUSTER}
