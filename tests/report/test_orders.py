"""`edge events` has a sentence for each type of order."""

import pytest

from edge.decide.orders import table
from edge.report.orders import describe_order

SENTENCES = {
    (
        "monsoon/zone/pune",
        '{"level":2,"until_ms":600000}',
    ): "an operator forced monsoon level 2 on zone pune for 10 min",
    ("origins//http://b:80", '{"action":"drain"}'): "an operator drained origin http://b:80",
    (
        "origins/live/http://b:80",
        '{"action":"add"}',
    ): "an operator added or changed origin http://b:80 of service live",
    (
        "origins/stream:/a",
        '{"path":"/a","origin":"http://b","at":1}',
    ): "an operator chose http://b for stream /a",
    ("cdns/big", '{"action":"remove"}'): "an operator removed CDN big",
    ("event:final", '{"at_ms":null}'): "an operator withdrew event final",
    ("prewarm:pune:/a.m3u8", '{"at_ms":null}'): "an operator withdrew the prefetch of /a.m3u8 in pune",
    ("signing-keys//k%201", '{"kty":"EC"}'): "an operator added signing key k 1",
    (f"{table.KEY_COMMANDS.prefix}use", ""): "an operator changed the cluster's key",
    (f"{table.KEY_COMMANDS.prefix}3f", ""): "an operator installed or removed key 3f",
    ("forget/agra", "7"): "an operator removed member agra",
    (
        "bandwidth/agra",
        '{"node":"agra","kbps":2500,"nodes":1}',
    ): "agra has learned that it can send 2.5 Mbit/s",
    ("restart/live/", "prefix"): "prefix /live/ is revalidated, because an encoder may have restarted",
    (
        "reroute/pune/jio",
        '[["pune","jio"],"pune",16,0,0,80,"ended"]',
    ): "viewers of jio in pune are no longer rerouted from pune",
    (
        "stream/a",
        '{"to":"","left":"","reason":"gone","playlist":"/a","since":1,"aligned":true}',
    ): "stream /a returned to its usual origin",
}


@pytest.mark.parametrize(("key", "body"), SENTENCES)
def test_order_is_a_sentence(key, body):
    assert describe_order("override", key, body, 0) == SENTENCES[key, body]


def test_each_type_has_one():
    assert all(any(row.parse(*order) for order in SENTENCES) for row in table.ORDER_TYPES)
