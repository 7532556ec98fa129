"""Other CDNs that operators add, drain and remove."""

import pytest

from edge.config.cdns import CDNS_MAX, Cdn
from edge.decide.orders.cdn_changes import CdnChange, change_cdns, drained
from edge.decide.orders.table import CDN_CHANGES
from edge.model import Durable, EventKind

OLD = Cdn(name="old", url="https://old.example.com", purge="http")
NEW = Cdn(name="new", url="https://new.example.com")


@pytest.mark.parametrize(
    ("change", "used"),
    [
        (CdnChange("new", "add", {"url": NEW.url}), (OLD, NEW)),
        (CdnChange("new", "drain", {"url": NEW.url}), (OLD, drained(NEW))),
        (CdnChange("old", "add", {"url": NEW.url}), (Cdn(name="old", url=NEW.url, purge="http"),)),
        (CdnChange("old", "drain", {}), (drained(OLD),)),
        (CdnChange("old", "remove", {}), ()),
        (CdnChange("old", "reset", {}), (OLD,)),
        (CdnChange("new", "remove", {}), (OLD,)),
        (CdnChange("new", "add", {}), (OLD,)),  # without a URL
        (CdnChange("old", "add", {"signing_key_file": "/etc/passwd"}), (OLD,)),
        (CdnChange("old", "add", {"max_mbps": "many"}), (OLD,)),
    ],
)
def test_changes_of_cdns(change, used):
    key, body = CDN_CHANGES.write(change)
    event = Durable(EventKind.OVERRIDE, key, 1, "pune", 60, body)
    read = CDN_CHANGES.read(event)
    assert read == change._replace(accepted_by="pune")
    assert change_cdns((OLD,), [read]) == used


def test_there_is_a_limit():
    changes = [CdnChange(f"n{number}", "add", {"url": NEW.url}) for number in range(50)]
    assert len(change_cdns((OLD,), changes)) == CDNS_MAX


@pytest.mark.parametrize("body", ["", "[]", '{"action":"explode"}', '{"action":"add","settings":1}'])
def test_invalid_events_are_ignored(body):
    assert CDN_CHANGES.read(Durable(EventKind.OVERRIDE, "cdns/new", 1, "pune", 60, body)) is None
