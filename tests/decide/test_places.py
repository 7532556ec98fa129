"""The table of networks and their places."""

import pytest

from edge.decide import places
from edge.decide.places import parse_places
from edge.decide.routing import Place
from edge.model import ConfigError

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
        ("prefix,city\n10.0.0.0/8,a", "places:1: 'prefix' is not a network"),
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
