"""Finding the address and the place of a viewer."""

import asyncio
import contextlib

import pytest

from cache.fake_origin import received
from edge.config import RoutingConfig
from edge.decide.viewers.sites import Sites
from edge.http.services import ServiceIndex
from edge.model import ConfigError
from edge.net import file_watcher
from edge.node.viewers.sites import SETTLE_S
from edge.public.parser import RequestParser
from edge.public.viewers import geo
from edge.public.viewers.geo import Locator, PlacesFile
from edge.public.viewers.proxies import Proxies
from edge.state.places import Place
from wait import until

VIEWER, INGRESS, BEHIND_IT = "203.0.113.7", "10.0.0.9", "10.0.0.8"
TRUSTED = RoutingConfig(trusted_proxies=("10.0.0.0/8", "fd00::/8"))


def address(sender, *fields, config=TRUSTED):
    return request_of(sender, *fields, config=config).address


def request_of(sender, *fields, config=TRUSTED):
    asked = received()
    asked.headers.extend(fields)
    return RequestParser(ServiceIndex(), Proxies(config)).parse(asked, sender)


@pytest.mark.parametrize(
    ("sender", "fields", "expected"),
    [
        (VIEWER, [], VIEWER),
        (VIEWER, [("X-Forwarded-For", "1.2.3.4")], VIEWER),
        (VIEWER, [("Forwarded", "for=1.2.3.4")], VIEWER),
        (INGRESS, [], INGRESS),
        (INGRESS, [("X-Forwarded-For", VIEWER)], VIEWER),
        (INGRESS, [("X-Forwarded-For", f"1.2.3.4, {VIEWER}, {BEHIND_IT}")], VIEWER),
        (INGRESS, [("X-Forwarded-For", "1.2.3.4"), ("X-Forwarded-For", VIEWER)], VIEWER),
        (INGRESS, [("X-Forwarded-For", f"{VIEWER}:5678")], VIEWER),
        (INGRESS, [("Forwarded", "for=1.2.3.4"), ("X-Forwarded-For", VIEWER)], VIEWER),
        (INGRESS, [("X-Forwarded-For", f"{INGRESS}, {BEHIND_IT}")], INGRESS),
        ("fd00::1", [("X-Forwarded-For", "2001:db8::7")], "2001:db8::7"),
    ],
)
def test_address_is_the_last_that_is_no_trusted_proxy(sender, fields, expected):
    assert address(sender, *fields) == expected


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        (f"for={VIEWER};proto=https", VIEWER),
        (f'for=1.2.3.4, for="{VIEWER}:99"; by=10.0.0.1', VIEWER),
        (f"for={VIEWER}, for={BEHIND_IT}", VIEWER),
        ('For="[2001:db8::7]:4711"', "2001:db8::7"),
        ('for="[2001:db8::7]:_port"', "2001:db8::7"),
        ('for="1.2.3.4, for=5.6.7.8', "5.6.7.8"),
        ("for=unknown", "unknown"),
    ],
)
def test_address_from_the_forwarded_header(field, expected):
    config = RoutingConfig(trusted_proxies=("10.0.0.0/8",), address_header="Forwarded")
    assert address(INGRESS, ("Forwarded", field), ("X-Forwarded-For", "1.2.3.4"), config=config) == expected


def test_without_trusted_proxies_headers_are_ignored():
    fields = [("X-Forwarded-For", VIEWER), ("Edge-Viewer", VIEWER)]
    assert address(INGRESS, *fields, config=RoutingConfig()) == INGRESS


def test_place_comes_from_request_then_proxy_then_table(tmp_path):
    table = tmp_path / "places"
    table.write_text(f"{VIEWER} pune jio west\n10.0.0.0/8 inside - core\n")
    locator = Locator(
        RoutingConfig(
            trusted_proxies=(INGRESS,), zone_header="X-Zone", isp_header="X-Isp", places_file=str(table)
        )
    )
    through = ("X-Forwarded-For", VIEWER)
    assert locator.place(request_of(VIEWER)) == Place("pune", "west", "jio")
    assert locator.place(request_of(INGRESS, through)) == Place("pune", "west", "jio")
    assert locator.place(request_of(INGRESS, through, ("X-Zone", "delhi"))) == Place("delhi", "", "jio")
    assert locator.place(request_of(INGRESS, through, ("X-Isp", "airtel"))) == Place("pune", "west", "airtel")
    assert locator.place(request_of(VIEWER, ("X-Zone", "delhi"))) == Place("pune", "west", "jio")
    assert locator.place(request_of(VIEWER), Place("surat")) == Place("surat", "", "jio")
    assert locator.place(request_of(VIEWER), Place(region="north")) == Place("", "north", "jio")
    assert locator.place(request_of(INGRESS, through, ("X-Zone", 64 * "x"))) == Place("pune", "west", "jio")


def test_invalid_table_is_reported(tmp_path, monkeypatch):
    with pytest.raises(ConfigError, match=r"places_file: .*absent cannot be read: No such file"):
        PlacesFile(str(tmp_path / "absent"))
    bad = tmp_path / "bad"
    bad.write_bytes(b"# a\n\xff")
    with pytest.raises(ConfigError, match="bad:2 is not UTF-8 text"):
        PlacesFile(str(bad))
    bad.write_text("10.0.0.0/8 a\nten b\n")
    with pytest.raises(ConfigError, match="bad:2: 'ten' is not a network"):
        PlacesFile(str(bad))
    monkeypatch.setattr(geo, "FILE_MAX_BYTES", 20)
    bad.write_text(30 * "#")
    with pytest.raises(ConfigError, match="has more than 20 bytes"):
        PlacesFile(str(bad))


async def test_changed_table_is_used_and_invalid_one_ignored(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(file_watcher, "CHECK_EVERY_S", 0.01)
    path = tmp_path / "places"

    def write(text):
        (tmp_path / "new").write_text(text)
        (tmp_path / "new").replace(path)

    write("10.0.0.0/8 a\n")
    places = PlacesFile(str(path))
    watching = asyncio.create_task(places.files.run())
    write("10.0.0.0/8 b\n")
    await until(lambda: places.files.reloads == 1)
    assert places.table.lookup("10.1.1.1") == Place("b")
    write("10.0.0.0/8 c\nten d\n")
    await until(lambda: places.files.failures == 1)
    assert places.table.lookup("10.1.1.1") == Place("b")
    assert "places:2: 'ten' is not a network" in caplog.text
    path.unlink()
    await until(lambda: places.files.failures == 2)
    write("10.0.0.0/8 c\n")
    await until(lambda: places.files.reloads == 2)
    assert places.table.lookup("10.1.1.1") == Place("c")
    watching.cancel()
    with contextlib.suppress(asyncio.CancelledError):
        await watching


def test_empty_file_does_not_replace_a_table_but_a_comment_does(tmp_path):
    (path := tmp_path / "places").write_text("10.0.0.0/8 a\n")
    places = PlacesFile(str(path))
    path.write_text("")
    places.files.reload_changed()
    assert (len(places.table), places.files.failures) == (1, 1)
    path.write_text("# none\n")
    places.files.reload_changed()
    assert len(places.table) == 0


def test_names_match_those_of_nodes_in_any_case_and_with_any_punctuation(tmp_path):
    (path := tmp_path / "places").write_text("10.0.0.0/8,Navi Mumbai,JIO,West\n11.0.0.0/8,pune,Other")
    locator = Locator(RoutingConfig(places_file=str(path)))
    locator.set_sites(Sites(("Pune", "navi-mumbai", "pune"), ("west",), ("jio",)))
    assert locator.place_of_address("10.0.0.1") == Place("navi-mumbai", "west", "jio")
    assert locator.place_of_address("11.0.0.1") == Place("pune", "", "Other")


async def test_node_warns_once_of_lines_whose_zone_and_region_have_no_nodes(running, tmp_path, caplog):
    (path := tmp_path / "places").write_text(
        "10.0.0.0/8 Pune\n11.0.0.0/8 navi mumbai jio\n12.0.0.0/8 goa - west\n13.0.0.0/8 - jio\n"
    )
    await running.start("pune", node__region="west", routing__places_file=str(path))
    await asyncio.sleep(SETTLE_S - 1)
    assert "no node is in" not in caplog.text
    await asyncio.sleep(5)
    assert caplog.text.count("no node is in") == 1
    assert "places:2: no node is in zone 'navi' or region 'jio'" in caplog.text
