"""The table of networks and their places."""

import pytest

from edge.decide.viewers import places
from edge.decide.viewers.places import parse_places
from edge.decide.viewers.sites import Sites
from edge.model import ConfigError
from edge.state.places import Place

TABLE = """\
# prefix            zone    isp     region
103.21.0.0/16       mumbai  jio     west
103.21.44.0/22      pune    jio     west      # part of the line above
103.21.45.7         -       airtel
2405:200::/32       delhi   jio
0.0.0.0/0,-,other
"""


@pytest.mark.parametrize(
    ("address", "place"),
    [
        ("103.21.0.1", Place("mumbai", "west", "jio")),
        ("103.21.45.8", Place("pune", "west", "jio")),
        ("103.21.45.7", Place("", "", "airtel")),
        ("::ffff:103.21.0.1", Place("mumbai", "west", "jio")),
        ("2405:200:1::9", Place("delhi", "", "jio")),
        ("2405:200:1::9%eth0", Place("delhi", "", "jio")),
        ("2001:db8::1", None),
        ("8.8.8.8", Place("", "", "other")),
        ("no address", None),
        ("", None),
    ],
)
def test_place_of_an_address(address, place):
    assert parse_places(TABLE, "places").lookup(address) == place


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("10.0.0.0/8 a\n10.1.0.0/33 b", "places:2: '10.1.0.0/33' is not a network; use e.g. 10.0.0.0/8"),
        ("\n\n10.1.2.3/8 b", "places:3: '10.1.2.3/8' is not a network; use 10.0.0.0/8 or a longer prefix"),
        ("10.0.0.0/8", "places:1: has 1 columns; use prefix zone isp region"),
        ("10.0.0.0/8 a b c IN e", "places:1: has 6 columns"),
        ("10.0.0.0/8,a,b,c,d", "places:1: 'd' is not a country"),
        ("prefix,city\n10.0.0.0/8,a", "places:1: column 'city' is not read; rename it to zone"),
        ("network,Zone name,isp\n10.0.0.0/8,a,b", "places:1: column 'zone name' is not read"),
        ("network,owner\n10.0.0.0/8,a", "places:1: names none of the columns"),
        ("network,zone,Zone\n10.0.0.0/8,a,b", "places:1: has two columns for zone"),
        ("network,geoname_id,latitude\n10.0.0.0/8,1,2", "places:1: is the header of a MaxMind database"),
        ("10.0.0.0/8,IN,IN-MH,Pune,", "places:1: has the columns of a geofeed"),
        ("10.0.0.0/8,a,Cable #7,west", "places:1: has a # in a column"),
        ("10.0.0.0/8;#N/A;jio", "places:1: has a # in a column"),
        ('10.0.0.0/8,"a,b\n11.0.0.0/8,c"', 'places:1: has a " that is not closed'),
        ('10.0.0.0/8 "navi mumbai jio', 'places:1: has a " that is not closed'),
        ("10.0.0.0/8 navi mumbai jio west", "places:1: 'west' is not a country's code"),
        ("10.0.0.0/8 a\0\0", "places:1: 'a\\x00\\x00' has a damaged character"),
        ("10.0.0.0/8 - - - UK", "places:1: 'UK' is not a country's code"),
        ("prefix,zone,country\n10.0.0.0/8,a,Nepal\n11.0.0.0/8,a,IN", "places:2: 'Nepal' is not a country's"),
        ("prefix,country\n10.0.0.0/8,Nepal", "places:2: 'Nepal' is not a country's code"),
        ("10.0.0.0/8 - - - IN\n10.0.0.0/8 - - - NP", "places:2: 10.0.0.0/8 is listed twice"),
        ("10.0.0.0/8 a\n10.0.0.0/8 b", "places:2: 10.0.0.0/8 is listed twice"),
        ("10.0.0.0/8 " + 64 * "x", "places:1: has a name that is too long"),
        ("\n".join(f"10.{number}.0.0/16 a" for number in range(9)), "places:5: more than 4 networks"),
    ],
)
def test_errors_name_the_line(text, message, monkeypatch):
    monkeypatch.setattr(places, "NETWORKS_MAX", 4)
    with pytest.raises(ConfigError) as caught:
        parse_places(text, "places")
    assert str(caught.value).startswith(message)


@pytest.mark.parametrize(
    "text",
    [
        "10.0.0.0/8,,jio,west",
        '"10.0.0.0/8";"";"jio";"west";',
        "sep=,\nPrefix,Zone,ISP,Region\n10.0.0.0/8, -, jio, west\n,,,",
        "region,isp,network,city\nwest,jio,10.0.0.0/8,Old Town",
        "prefix\tzone\tisp\tregion\n10.0.0.0/8\t\tjio\twest",
        "prefix\t\tzone\tisp\tregion\n10.0.0.0/8\t-\tjio\t\twest",
    ],
    ids=["empty", "quoted", "excel", "other-order", "tabs", "aligned-by-tabs"],
)
def test_tables_from_a_spreadsheet(text):
    assert parse_places(text, "places").lookup("10.1.1.1") == Place("", "west", "jio")


def test_names_in_csv_may_have_blanks():
    assert parse_places("10.0.0.0/8,New Delhi", "places").lookup("10.1.1.1") == Place("New Delhi")


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ('10.0.0.0/8 "navi mumbai" "Jio, Ltd" west', Place("navi mumbai", "west", "Jio, Ltd")),
        ('10.0.0.0/8,pune,"Cable #7",west # since May', Place("pune", "west", "Cable #7")),
        ("10.0.0.0/8,pune,jio # since May, see ticket", Place("pune", "", "jio")),
        ('10.0.0.0/8 pune#a 19" rack', Place("pune")),
        ("10.0.0.0/8 pune #7", Place("pune")),
        ("10.0.0.0/8,pune,a;b", Place("pune", "", "a;b")),
        ("isp;prefix\nJio, Ltd;10.0.0.0/8", Place("", "", "Jio, Ltd")),
        ("prefix,isp,capacity,timezone\n10.0.0.0/8,jio,10,IST", Place("", "", "jio")),
        ("10.0.0.0/8 | pune | jio", Place("pune", "", "jio")),
        ("10.0.0.0/8\tnavi mumbai\tjio\n11.0.0.0/8\tpune\t", Place("navi mumbai", "", "jio")),
        ("10.0.0.0/8\t\tjio\n11.0.0.0/8\tpune\tjio", Place("", "", "jio")),
        ("10.0.0.0/8\t\tpune\n2001:db8:1234::/48\tpune\tjio", Place("pune")),
        ("10.0.0.0/8\t\tpune\t\tjio", Place("pune", "", "jio")),
        ("10.0.0.0/8\tpune jio west", Place("pune", "west", "jio")),
        ("prefix\tzone isp\n10.0.0.0/8\tpune jio", Place("pune", "", "jio")),
        ("prefix\tmy note\tzone\n10.0.0.0/8\ta, b\tpune", Place("pune")),
        ("prefix \tzone \tisp\n\t10.0.0.0/8 \t\tpune jio", Place("pune", "", "jio")),
        ("prefix\tzone\n\t10.0.0.0/8\tpune\t\t# a", Place("pune")),
        ("zone \t prefix \t isp\n\t10.0.0.0/8\tjio\ngoa\t11.0.0.0/8\t", Place("", "", "jio")),
        ('\t"10.0.0.0/8",pune', Place("pune")),
        ("10.0.0.0/8,N/A,\u200bjio,NULL", Place("", "", "jio")),
        ("::ffff:10.0.0.0/104 pune", Place("pune")),
    ],
)
def test_names_and_separators_are_read_as_they_were_meant(text, place):
    table = parse_places(text, "places")
    assert (table.lookup("10.1.1.1"), table.warnings) == (place, [])


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("10.0.0.0/8,pune,Cable #7", "places:1: '#7' is read as a comment"),
        ("10.0.0.0/8 pune cable#7 west", "places:1: '#7 west' is read as a comment"),
        ("prefix,zone,provider\n10.0.0.0/8,pune,jio", "places:1: column 'provider' is not read"),
        ("prefix,zone,country\n10.0.0.0/8,pune,India", "places:2: 'India' is not a country's code"),
        ("# prefix zone region\n10.0.0.0/8 pune west", "places:1: is a comment, so the columns are read as"),
    ],
)
def test_doubtful_lines_are_used_with_a_warning(text, message):
    table = parse_places(text, "places")
    [warning] = table.warnings
    assert str(warning).startswith(message)
    assert (table.lookup("10.1.1.1").zone, len(table.countries)) == ("pune", 0)


@pytest.mark.parametrize(
    ("text", "sites"),
    [
        ("10.0.0.0/8 navi mumbai", Sites(zones=("navi-mumbai",))),
        ("10.0.0.0/8 jio pune", Sites(zones=("pune",))),
        ("10.0.0.0/8 navi mumbai jio", Sites(providers=("jio",))),
        ("10.0.0.0/8 navi mumbai jio\n11.0.0.0/8 pune jio west\n12.0.0.0/8 goa goa goa", Sites()),
    ],
)
def test_names_in_the_wrong_column_are_found(text, sites):
    assert [one.field for one in parse_places(text, "places").shifted_lines(sites)] == ["places:1"]
