"""Countries, zones and providers from MaxMind DB files."""

import gzip

import pytest

from edge.config import RoutingConfig
from edge.decide.viewers.sites import Sites
from edge.model import ConfigError, Member, Status
from edge.public.viewers import geoip
from edge.public.viewers.geo import Locator
from edge.state.places import Place
from geoip import city, country, provider, write_database

THANE, AGRA, FIJI = "203.0.113.7", "198.51.100.7", "192.0.2.7"
CITIES = {
    "203.0.113.0/24": city("IN", 19.2, 72.97),
    "198.51.100.0/24": city("IN", 27.18, 78.01),
    "192.0.2.0/24": city("FJ", -17.7, 178.1),
    "2001:db8::/32": city("NP", 27.7, 85.3),
}
PROVIDERS = {
    "203.0.113.0/24": provider(55836, "Reliance Jio Infocomm Limited"),
    "198.51.100.0/24": provider(9829, "National Internet Backbone"),
    "192.0.2.0/24": provider(64500, "Jiona Networks"),
}


def member(zone, lat="", lon="", isp="", status=Status.ALIVE):
    tags = {"lat": str(lat), "lon": str(lon)}
    return Member(zone, 1, status, "127.0.0.1", 1, public="http://a", zone=zone, isp=isp, tags=tags)


MUMBAI, DELHI = member("mumbai", 19.07, 72.88, "jio"), member("delhi", 28.61, 77.21, "AS9829")


def locator_of(*files, places_file="", members=(MUMBAI, DELHI)):
    locator = Locator(RoutingConfig(geoip_files=files, places_file=str(places_file)))
    locator.set_sites(Sites.of(members))
    return locator


@pytest.fixture
def files(tmp_path):
    return write_database(tmp_path / "city.mmdb", CITIES), write_database(tmp_path / "asn.mmdb", PROVIDERS)


@pytest.mark.parametrize(
    ("address", "code", "place"),
    [
        (THANE, "IN", Place("mumbai", "", "jio")),
        (f"::ffff:{THANE}", "IN", Place("mumbai", "", "jio")),
        (AGRA, "IN", Place("delhi", "", "AS9829")),
        ("2001:db8::1%eth0", "NP", Place("delhi")),
        ("10.0.0.1", "", Place()),
        ("unknown", "", Place()),
        ("", "", Place()),
    ],
)
def test_country_nearest_zone_and_provider(files, address, code, place):
    locator = locator_of(*files)
    assert (locator.country_of(address), locator.place_of_address(address)) == (code, place)


def test_distance_is_measured_across_the_date_line_and_providers_match_whole_words(files):
    locator = locator_of(*files, members=(MUMBAI, member("apia", -13.8, -171.8)))
    assert locator.place_of_address(FIJI) == Place("apia")


def test_providers_without_nodes_are_known_if_the_settings_name_them(files):
    locator = Locator(RoutingConfig(geoip_files=files, providers=("jio", "AS9829")))
    assert [locator.place_of_address(address).isp for address in (THANE, AGRA, FIJI)] == ["jio", "AS9829", ""]


def test_zones_without_live_nodes_or_valid_positions_are_not_chosen(files):
    others = (member("mumbai", 19.07, 72.88, status=Status.UNREACHABLE), member("a", "nan", 73), member("b"))
    assert locator_of(*files, members=(DELHI, *others)).place_of_address(THANE).zone == "delhi"


def test_zones_at_one_position_share_the_viewers(files):
    locator = locator_of(*files, members=(DELHI, member("a", 19, 73), member("b", 19, 73)))
    zones = [locator.place_of_address(f"203.0.113.{host}").zone for host in range(200)]
    assert 80 < zones.count("a") == 200 - zones.count("b") < 120


@pytest.mark.parametrize(
    ("record", "code", "place"),
    [
        ({"registered_country": {"iso_code": "US"}} | country("IN"), "IN", Place()),
        ({"registered_country": {"iso_code": "US"}}, "", Place()),
        (country("ZZ"), "", Place()),
        ({"country": "India", "country_code": "IN", "asn": "AS9829"}, "IN", Place(isp="AS9829")),
        ({"country": "IN", "lat": "19.2", "lng": "72.9", "as_name": "Jio"}, "IN", Place("mumbai", "", "jio")),
        ({"isp": "Jio", "autonomous_system_organization": "Reliance"}, "", Place(isp="jio")),
        ({"traits": provider(9829, "BSNL")}, "", Place(isp="AS9829")),
        ({"country": ["IN"], "location": "here", "isp": 7}, "", Place()),
    ],
)
def test_layouts_of_records(tmp_path, record, code, place):
    locator = locator_of(write_database(tmp_path / "db", CITIES | {"203.0.113.0/24": record}))
    assert (locator.country_of(THANE), locator.place_of_address(THANE)) == (code, place)


def test_database_without_ipv6_does_not_know_such_addresses(tmp_path):
    locator = locator_of(write_database(tmp_path / "db", {"203.0.113.0/24": country("IN")}, ip_version=4))
    assert (locator.country_of(THANE), locator.country_of("2001:db8::1")) == ("IN", "")
    assert locator.databases.lookup_errors == 0


def test_places_file_goes_first_with_what_it_gives(files, tmp_path):
    (table := tmp_path / "places").write_text(
        f"203.0.113.0/24 pune\n{THANE} - - - np\n198.51.100.0/24 - airtel - LK\n{AGRA} agra\n"
    )
    locator = locator_of(*files, places_file=table)
    found = {
        one: (locator.country_of(one), locator.place_of_address(one))
        for one in (THANE, "203.0.113.8", AGRA, "198.51.100.8")
    }
    assert found == {
        THANE: ("NP", Place("pune", "", "jio")),
        "203.0.113.8": ("IN", Place("pune", "", "jio")),
        AGRA: ("LK", Place("agra", "", "AS9829")),
        "198.51.100.8": ("LK", Place("delhi", "", "airtel")),
    }


def test_countries_are_known_only_if_a_file_has_some(files, tmp_path):
    (table := tmp_path / "places").write_text("network,country\n10.0.0.0/8,IN\n")
    assert locator_of(files[0]).knows_countries
    assert locator_of(places_file=table).knows_countries
    assert not locator_of(places_file=table).knows_places
    assert not locator_of(files[1]).knows_countries
    assert not locator_of().knows_countries


def test_changed_files_are_used_and_change_the_version(files, tmp_path):
    (table := tmp_path / "places").write_text("10.0.0.0/8 a\n")
    locator = locator_of(*files, places_file=table)
    versions = [locator.version]
    assert locator.country_of(THANE) == "IN"
    write_database(tmp_path / "city.mmdb", {"203.0.113.0/24": city("NP", 27.7, 85.3)})
    locator.places.files.reload_changed()
    assert (locator.country_of(THANE), locator.place_of_address(THANE).zone) == ("NP", "delhi")
    versions.append(locator.version)
    table.write_text("10.0.0.0/8 another\n")
    locator.places.files.reload_changed()
    assert locator.version not in versions
    assert versions[0] != versions[1]
    assert locator.version == locator_of(*files, places_file=table).version


@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda _: b"", "it is empty"),
        (lambda data: data[: len(data) // 2], "its end is missing"),
        (lambda data: data[:-20], "its end is missing"),
        (lambda data: bytes(600) + data[600:], "it is damaged or only partly written"),
        (gzip.compress, "it is compressed with gzip"),
        (lambda _: b"network,geoname_id\n", "it is CSV"),
    ],
)
def test_database_that_is_overwritten_with_a_wrong_one_stays_in_use(tmp_path, caplog, damage, reason):
    locator = locator_of(write_database(path := tmp_path / "city.mmdb", CITIES))
    version = locator.version
    path.write_bytes(damage(path.read_bytes()))
    assert locator.country_of(THANE) == "IN"
    locator.places.files.reload_all()
    assert (locator.country_of(AGRA), locator.version) == ("IN", version)
    assert locator.places.files.rejected == {str(path)}
    assert f"{path} cannot be used: " in caplog.text
    assert reason in caplog.text
    with pytest.raises(ConfigError, match=reason):
        locator_of(str(path))


def test_countries_are_not_replaced_by_another_kind_of_database(files, tmp_path, caplog):
    locator = locator_of(*files)
    write_database(tmp_path / "city.mmdb", PROVIDERS)
    locator.places.files.reload_changed()
    assert locator.country_of(THANE) == "IN"
    assert "it has no countries" in caplog.text


def test_missing_useless_and_large_databases_are_reported(files, tmp_path, monkeypatch):
    with pytest.raises(ConfigError, match=r"geoip_files: .*absent cannot be read: No such file"):
        locator_of(str(tmp_path / "absent"))
    with pytest.raises(ConfigError, match="have no country, position or provider"):
        locator_of(write_database(tmp_path / "db", {"10.0.0.0/8": {"is_anonymous": True}}))
    monkeypatch.setattr(geoip, "FILE_MAX_BYTES", 100)
    with pytest.raises(ConfigError, match="has more than 100 bytes"):
        locator_of(*files)


def test_damaged_record_is_counted_and_logged_once(tmp_path, caplog):
    records = {f"10.0.{number}.0/24": country("IN") for number in range(0, 256, 2)}
    write_database(path := tmp_path / "db", records | {"203.0.113.0/24": country("NP")})
    path.write_bytes(path.read_bytes().replace(b"NP", b"\xff\xff"))
    locator = locator_of(str(path))
    assert [locator.country_of(one) for one in (THANE, "203.0.113.8", "10.0.0.1")] == ["", "", "IN"]
    assert locator.databases.lookup_errors == 2
    assert caplog.text.count("is damaged") == 1
