"""MPDs in the forms that packagers write."""

import math
import time
from email.utils import formatdate

import pytest

from edge.player.dash import clock_offset_s
from edge.player.mpd import parse_mpd
from edge.player.stream import InvalidStreamError, Resource
from edge.playlists.dash import duration_s


def mpd(segments, root='type="static" mediaPresentationDuration="PT1M"'):
    return f"""<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" {root}><Period><BaseURL>../media/</BaseURL>
    <AdaptationSet mimeType="video/mp4"><EssentialProperty schemeIdUri="http://dashif.org/guidelines/trickmode"/>
      <Representation id="fast" bandwidth="1"/></AdaptationSet>
    <AdaptationSet mimeType="video/mp4">{segments}
      <Representation id="high" bandwidth="900000"/><Representation id="low" bandwidth="300000"/></AdaptationSet>
    </Period></MPD>""".encode()


def segments_of(body, most=6):
    lowest, found, at_s = parse_mpd(body).periods[0].videos[0], [], 0.0
    while len(found) < most and (one := lowest.find(at_s)):
        found.append((one.resource.url.removeprefix("../media/"), one.begin_s))
        at_s = one.begin_s + one.seconds / 2
    return found


def test_a_template_with_numbers_has_no_end():
    template = (
        'media="$RepresentationID$/$Number%03d$.m4s?a=$$" initialization="$Bandwidth$.mp4" startNumber="7"'
    )
    body = mpd(f'<SegmentTemplate {template} timescale="10" duration="20"/>')
    assert segments_of(body, 2) == [("low/007.m4s?a=$", 0), ("low/008.m4s?a=$", 2)]
    lowest = parse_mpd(body).periods[0].videos[0]
    assert (lowest.init, lowest.end_s) == (Resource("../media/300000.mp4"), math.inf)


def test_a_timeline_has_repetitions_gaps_and_an_offset():
    timeline = '<S t="100" d="2" r="1"/><S d="1" r="-1"/><S t="106" d="3"/><S t="120" d="3"/>'
    template = 'media="$Time$-$Number$" presentationTimeOffset="100"'
    body = mpd(f"<SegmentTemplate {template}><SegmentTimeline>{timeline}</SegmentTimeline></SegmentTemplate>")
    expected = [("100-1", 0), ("102-2", 2), ("104-3", 4), ("105-4", 5), ("106-5", 6), ("120-6", 20)]
    assert segments_of(body, 9) == expected


def test_a_list_has_byte_ranges():
    urls = '<SegmentURL media="a.mp4" mediaRange="10-19"/><SegmentURL media="a.mp4" mediaRange="20-29"/>'
    body = mpd(f'<SegmentList duration="4">{urls}</SegmentList>')
    assert segments_of(body) == [("a.mp4", 0), ("a.mp4", 4)]
    assert parse_mpd(body).periods[0].videos[0].find(1).resource.byte_range == "20-29"


@pytest.mark.parametrize(
    ("body", "detail"),
    [
        (b"<MPD>", "invalid"),
        (b'<!DOCTYPE a [<!ENTITY b "c">]><MPD/>', "document type"),
        (b"<MPD><Period/></MPD>", "no video or audio"),
        (mpd(""), "no SegmentTemplate"),
        (mpd('<SegmentTemplate media="a" duration="0"/>'), "without a duration"),
        (mpd('<SegmentTemplate media="a" duration="2"/>', 'type="dynamic"'), "availabilityStartTime"),
        (
            mpd('<SegmentTemplate media="a" duration="2"/>', 'mediaPresentationDuration="60"'),
            "not a duration",
        ),
    ],
)
def test_an_mpd_that_cannot_be_played_is_explained(body, detail):
    with pytest.raises(InvalidStreamError) as raised:
        parse_mpd(body)
    assert detail in raised.value.detail


@pytest.mark.parametrize(
    ("ahead_s", "age", "offset_s"), [(0, "", 0), (-60, "60", 0), (0, "60", 0), (60, "", 60), (-60, "0", -60)]
)
def test_a_wrong_clock_is_corrected_by_the_date_of_the_server(ahead_s, age, offset_s):
    assert clock_offset_s(formatdate(time.time() + ahead_s, usegmt=True), age) == pytest.approx(
        offset_s, abs=1.5
    )


def with_window(duration):
    return mpd('<SegmentTemplate media="a" duration="2"/>', f'timeShiftBufferDepth="{duration}"')


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("PT.5S", 0.5),
        ("PT5.S", 5),
        ("PT0S", 0),
        (" PT1M2.5S ", 62.5),
        ("PT1.9200000000000002S", 1.9200000000000002),
        ("P1D", 86_400),
        ("P0Y00M1DT1H1M1.000S", 90_061),
        ("PT1728000000S", 1_728_000_000),
    ],
)
def test_player_and_cache_read_the_same_duration(text, seconds):
    assert parse_mpd(with_window(text)).window_s == duration_s(text) == seconds


@pytest.mark.parametrize("text", ["", "P", "PT", "PT.S", "PT1.2.3S", "PT1", "P1S", "P1M", "P1Y", "-PT1S"])
def test_player_and_cache_refuse_the_same_durations(text):
    assert duration_s(text) is None
    with pytest.raises(InvalidStreamError):
        parse_mpd(with_window(text))
