"""Content steering in MPDs."""

from xml.etree import ElementTree
from xml.parsers import expat

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from edge.playlists.steered_hls import Pathway, SteeringInfo
from edge.playlists.steered_mpd import add_mpd_steering

TO = SteeringInfo(
    "/v1/steering/dash/west/3",
    (Pathway("pune", "http://pune.example:8080"), Pathway("delhi", "http://delhi.example")),
)
AGAIN = ("/live/main.mpd?edge-shard=3", "http://pune.example:8080/live/main.mpd?edge-shard=3")
SPACE = "{urn:mpeg:dash:schema:mpd:2011}"
MPD = b"""<?xml version="1.0" encoding="UTF-8"?>
<!-- by hand -->
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" availabilityStartTime="2026-11-21T14:00:00Z">
  <BaseURL>media/</BaseURL>
  <Period id="1"><BaseURL>https://ads.example/</BaseURL><AdaptationSet mimeType="video/mp4"/></Period>
</MPD>
"""


def steered(body=MPD):
    made = add_mpd_steering(body, "/live/main.mpd", TO, AGAIN)
    assert made is not None
    return ElementTree.fromstring(made)


def bases(root):
    return {one.attrib["serviceLocation"]: one.text for one in root.findall(f"{SPACE}BaseURL")}


def test_nodes_and_the_steering_server_are_named():
    root = steered()
    assert bases(root) == {
        "pune": "http://pune.example:8080/live/media/",
        "delhi": "http://delhi.example/live/media/",
        ".": "media/",
    }
    steering = root.find(f"{SPACE}ContentSteering")
    assert steering is not None
    assert steering.text == "/v1/steering/dash/west/3"
    assert steering.attrib == {"defaultServiceLocation": "pune", "queryBeforeStart": "true"}


def test_a_live_mpd_is_reloaded_from_the_same_shard():
    assert tuple(one.text for one in steered().findall(f"{SPACE}Location")) == AGAIN
    recorded = MPD.replace(b'type="dynamic"', b'type="static"')
    assert steered(recorded).find(f"{SPACE}Location") is None
    told = MPD.replace(b"<Period", b"<Location>/there.mpd</Location><Period")
    assert [one.text for one in steered(told).findall(f"{SPACE}Location")] == ["/there.mpd"]


def test_without_a_base_url_the_folder_is_used():
    plain = MPD.replace(b"<BaseURL>media/</BaseURL>", b"")
    assert bases(steered(plain)) == {
        "pune": "http://pune.example:8080/live/",
        "delhi": "http://delhi.example/live/",
        ".": "./",
    }


def test_all_other_bytes_stay():
    made = add_mpd_steering(MPD, "/live/main.mpd", TO, AGAIN)
    assert made is not None
    assert made.startswith(MPD.partition(b"\n  <BaseURL>")[0])
    assert MPD.partition(b"media/</BaseURL>")[2].partition(b"</MPD>")[0].rstrip() in made
    assert made.endswith(b"</ContentSteering>\n</MPD>\n")


@pytest.mark.parametrize(
    "first", [b"media/</BaseURL>", b"https://ads.example/</BaseURL>"], ids=["MPD", "period"]
)
def test_an_mpd_with_a_backup_is_not_steered(first):
    mpd = MPD.replace(first, first + b"\n<BaseURL>backup/</BaseURL>")
    assert add_mpd_steering(mpd, "/live/main.mpd", TO, AGAIN) is None


def priorities(steering):
    made = add_mpd_steering(MPD, "/live/main.mpd", steering, AGAIN)
    assert made.count(b" dvb:priority=") == len(steering.pathways) + 1
    found = ElementTree.fromstring(made).findall(f"{SPACE}BaseURL")
    return {
        int(one.get("{urn:dvb:dash:dash-extensions:2014-1}priority")): one.get("serviceLocation")
        for one in found
    }


def test_priorities_have_the_order_and_none_passes_to_another_pathway():
    before, after = priorities(TO), priorities(TO._replace(pathways=TO.pathways[1:]))
    assert [before[number] for number in sorted(before)] == ["pune", "delhi", "."]
    assert [after[number] for number in sorted(after)] == ["delhi", "."]
    assert not before.keys() & after.keys()


DVB = "urn:dvb:dash:profile:dvb-dash:2014"


@pytest.mark.parametrize(
    ("attributes", "inner", "profiles"),
    [
        ("", "p1/", DVB),
        ("""note=' profiles="x"' profiles = 'a,b'""", "p1/", f"a,b,{DVB}"),
        (f'profiles="{DVB}" xmlns:dvb="other"', "https://ads.example/", DVB),
    ],
)
def test_inner_base_urls_inherit_priorities_by_the_dvb_profile(attributes, inner, profiles):
    mpd = MPD.decode().replace("<MPD", f"<MPD {attributes}").replace("https://ads.example/", inner)
    root = steered(mpd.encode())
    assert (root.get("profiles"), root.findtext(f"{SPACE}Period/{SPACE}BaseURL")) == (profiles, inner)
    assert list(bases(root)) == ["pune", "delhi"]


# The order of elements in MPDtype of ISO/IEC 23009-1, 6th edition.
SCHEMA = (
    *("ProgramInformation", "BaseURL", "Location", "PatchLocation", "RequestParam", "ServiceDescription"),
    *("InitializationSet", "Period", "Metrics", "EssentialProperty", "SupplementalProperty", "UTCTiming"),
    *("LeapSecondInformation", "ContentSteering", "other"),
)


@pytest.mark.parametrize("prefix", ["", "d:"])
@pytest.mark.parametrize(
    "present",
    [
        ("ProgramInformation", "BaseURL", "PatchLocation", "Period", "UTCTiming"),
        ("ProgramInformation", "ProgramInformation", "ServiceDescription", "Period", "other"),
        ("BaseURL", "Location", "Period", "LeapSecondInformation", "other"),
        ("Period",),
    ],
)
def test_elements_are_in_the_order_of_the_schema(prefix, present):
    inside = "".join(
        '<o:other xmlns:o="x" note="/>"/>' if name == "other" else f"<{prefix}{name}><a/></{prefix}{name}>"
        for name in present
    )
    space = f"xmlns{':' if prefix else ''}{prefix.rstrip(':')}"
    root = steered(f'<{prefix}MPD {space}="{SPACE[1:-1]}" type="dynamic">{inside}</{prefix}MPD>'.encode())
    names = [one.tag.rpartition("}")[2] for one in root]
    assert names == sorted(names, key=SCHEMA.index)
    assert set(names) == {*present, "BaseURL", "Location", "ContentSteering"}


def test_the_namespace_prefix_is_kept():
    named = b'<d:MPD xmlns:d="urn:mpeg:dash:schema:mpd:2011" note="a > b"><d:Period/></d:MPD>'
    assert set(bases(steered(named))) == {"pune", "delhi", "."}


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"MPD",
        b"<MPD/>",
        b"<other><MPD></MPD></other>",
        b"<MPD><Period></MPD>",
        b"<MPD><BaseURL>https://other.example/</BaseURL></MPD>",
        b'<MPD><BaseURL serviceLocation="theirs">a/</BaseURL></MPD>',
        b"<MPD><ContentSteering>/theirs</ContentSteering></MPD>",
        b'<!DOCTYPE MPD [<!ENTITY a "aaaa"><!ENTITY b "&a;&a;">]><MPD><BaseURL>&b;</BaseURL></MPD>',
        b'<?xml version="1.0" encoding="ISO-8859-1"?><MPD><Period/></MPD>',
        b'<?xml version="1.0"?><MPD>' + b"<a>" * 100 + b"</a>" * 100 + b"</MPD>",
        b"<MPD>" + b" " * 300_000 + b"</MPD>",
    ],
    ids=[
        "nothing",
        "no XML",
        "empty",
        "inside",
        "broken",
        "elsewhere",
        "locations",
        "steered",
        "entities",
        "encoding",
        "deep",
        "large",
    ],
)
def test_playlists_that_cannot_be_steered_stay_unchanged(body):
    assert add_mpd_steering(body, "/live/main.mpd", TO, AGAIN) is None


@given(st.binary(max_size=200), st.integers(0, len(MPD)))
@example(b"A", MPD.index(b"UTF-8"))
@example(b"}", MPD.index(b"urn:"))
@example(b":", MPD.index(b"type"))
def test_junk_raises_nothing_and_the_result_is_well_formed(junk, at):
    made = add_mpd_steering(MPD[:at] + junk + MPD[at:], "/live/main.mpd", TO, AGAIN)
    if made is not None:
        # ElementTree refuses some well-formed documents.
        expat.ParserCreate().Parse(made, True)
