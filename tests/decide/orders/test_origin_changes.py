"""Origins that operators add, drain and remove."""

import pytest

from edge.config.origins import OriginServer
from edge.config.services import Service, ServiceTable
from edge.decide.orders.origin_changes import ORIGINS_MAX, OriginChange, change_table, parse_url
from edge.decide.orders.table import ORIGIN_CHANGES
from edge.model import ConfigError, Durable, EventKind

A, B, C = (OriginServer(f"http://{name}:80") for name in "abc")
SECRET = OriginServer("http://user:word@a:80")


def changed(configured, *changes):
    """The origins of section `cache` after these changes: (action, server)."""
    found = [OriginChange("", server, action) for action, server in changes]
    return change_table(ServiceTable(), configured, found).default_origins or configured


@pytest.mark.parametrize(
    ("configured", "changes", "used"),
    [
        ((A,), [("add", B)], (A, B)),
        ((A, B), [("add", B._replace(priority=2, weight=5))], (A, B._replace(priority=2, weight=5))),
        ((A, B), [("drain", A)], (A._replace(weight=0), B)),
        ((A,), [("drain", B)], (A, B._replace(weight=0))),
        ((A, B), [("remove", A)], (B,)),
        ((A,), [("remove", B)], (A,)),
        ((A, B), [("reset", A)], (A, B)),
        ((SECRET, B), [("add", A._replace(weight=3))], (SECRET._replace(weight=3), B)),
        ((A, B), [("remove", A), ("drain", B)], (A, B)),  # otherwise, nobody would get requests
    ],
)
def test_changes_of_origins(configured, changes, used):
    assert changed(configured, *changes) == used


def test_there_is_a_limit():
    added = [("add", OriginServer(f"http://n{number:02}:80")) for number in range(50)]
    assert len(changed((A,), *added)) == ORIGINS_MAX


def test_changes_belong_to_a_service():
    table = ServiceTable(
        (Service(name="live", origins=("http://a:80",)), Service(name="vod", hosts=("vod",)))
    )
    changes = [
        OriginChange("live", B, "add"),
        OriginChange("vod", B, "add"),
        OriginChange("", C, "add"),
        OriginChange("gone", B, "add"),
    ]
    live, vod = change_table(table, (A,), changes).services
    assert live.origins == ("http://a:80;priority=1;weight=1", "http://b:80;priority=1;weight=1")
    assert [one.partition(";")[0] for one in vod.origins] == ["http://a:80", "http://c:80", "http://b:80"]
    assert change_table(table, (A,), []) is table


@pytest.mark.parametrize("service", ["", "live"])
def test_change_is_read_from_its_event(service):
    change = OriginChange(service, B._replace(weight=7), "drain")
    key, body = ORIGIN_CHANGES.write(change)
    event = Durable(EventKind.OVERRIDE, key, 1, "pune", 60, body)
    assert ORIGIN_CHANGES.read(event) == change._replace(accepted_by="pune")


@pytest.mark.parametrize(
    ("key", "body"),
    [
        ("origins//http://b:80", "{}"),
        ("origins//http://b:80", '{"action":"explode"}'),
        ("origins//http://b:80", '{"action":"add","weight":0}'),
        ("origins//http://b:80/", '{"action":"add"}'),
        ("origins//b:80", '{"action":"add"}'),
        ("origins", '{"action":"add"}'),
    ],
)
def test_invalid_events_are_ignored(key, body):
    assert ORIGIN_CHANGES.read(Durable(EventKind.OVERRIDE, key, 1, "pune", 60, body)) is None


@pytest.mark.parametrize("url", ["b:80", "http://b:80/path", "http://u:secret@b", "http://b;weight=2", ""])
def test_invalid_url_is_refused_without_its_password(url):
    with pytest.raises(ConfigError, match="use http") as refused:
        parse_url(url)
    assert "secret" not in str(refused.value)
