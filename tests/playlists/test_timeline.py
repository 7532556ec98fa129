"""The end of live playlists, and which of two versions is newer."""

import time
from xml.etree import ElementTree

import pytest

from edge.decide.origins.timelines import Version, compare
from edge.playlists.dates import unix_time
from edge.playlists.mpd_timeline import due_uris
from edge.playlists.parse import parse_playlist
from edge.playlists.timeline import timeline_of
from speed import least_cpu_s

NEWER, OUTDATED, RESTARTED = Version


def hls(last, *, name="", dated=None, ended=False):
    """`dated` is the second at which its last segment begins."""
    lines = [f"#EXTINF:2,\n{name}{number}.ts" for number in range(last - 4, last + 1)]
    if dated is not None:
        lines.insert(
            0, time.strftime("#EXT-X-PROGRAM-DATE-TIME:%Y-%m-%dT%H:%M:%S+0000", time.gmtime(1e9 + dated - 8))
        )
    head = ["#EXTM3U", "#EXT-X-TARGETDURATION:2", f"#EXT-X-MEDIA-SEQUENCE:{last - 4}"]
    return "\n".join([*head, *lines, "#EXT-X-ENDLIST" * ended]).encode()


def track(entries, kind="video", media="$RepresentationID$-$Number%03d$.m4s", more=""):
    return (
        f'<AdaptationSet contentType="{kind}"><SegmentTemplate timescale="10" startNumber="5" media="{media}" {more}'
        f' initialization="$RepresentationID$.mp4"><SegmentTimeline>\n{entries}\n</SegmentTimeline></SegmentTemplate>'
        f'<Representation id="{kind}"/></AdaptationSet>'
    )


def mpd(*periods, started=10, published=0):
    dates = (
        f'availabilityStartTime="2026-01-01T00:00:{started}Z" publishTime="2026-01-01T01:00:{published:02}Z"'
    )
    body = "".join(
        one if one.startswith("<Period") else f'<Period start="PT0S">{one}</Period>' for one in periods
    )
    return f'<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" {dates}>{body}</MPD>'.encode()


def dash(last, **dates):
    return mpd(track(f'<S t="{20 * last}" d="20"/>'), **dates)


def ads(count, **dates):
    """A break that begins when `published` is 0."""
    entries = f'<S t="0" d="20" r="{count - 1}"/>'
    return mpd(f'<Period start="PT3590S">{track(entries)}</Period>', **dates)


def patch(published):
    return f'<Patch publishTime="2026-01-01T01:00:{published:02}Z"/>'.encode()


@pytest.mark.parametrize(
    ("old", "new", "stalled_s", "same_origin", "other_origin"),
    [
        (hls(100), hls(101), 2, NEWER, NEWER),
        (hls(100), b"\xef\xbb\xbf" + hls(99), 2, OUTDATED, OUTDATED),
        (hls(100), hls(96), 2.9, OUTDATED, OUTDATED),
        (hls(100), hls(96), 3, RESTARTED, OUTDATED),
        (hls(100), hls(98, name="b"), 1, RESTARTED, OUTDATED),
        (hls(100, dated=200), hls(80, dated=202), 1, RESTARTED, OUTDATED),
        (hls(100), b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:101\n", 2, NEWER, OUTDATED),
        (hls(100), hls(80), 2, OUTDATED, OUTDATED),
        (hls(100), hls(80), 4, RESTARTED, RESTARTED),
        (hls(100), hls(140), 2, NEWER, OUTDATED),
        (hls(100), hls(140), 4, NEWER, RESTARTED),
        (hls(100), hls(101, name="b"), 4, NEWER, RESTARTED),
        (hls(100), hls(112), 25, NEWER, NEWER),
        (hls(100), hls(112, name="b"), 25, NEWER, RESTARTED),
        (hls(100).replace(b"99.", b"f3a."), hls(112, name="b"), 25, NEWER, NEWER),
        (hls(100, dated=200), hls(80, dated=160), 4, RESTARTED, OUTDATED),
        (hls(100, dated=200), hls(97, dated=204), 4, RESTARTED, RESTARTED),
        (hls(100), hls(7, ended=True), 2, NEWER, OUTDATED),
        (hls(100), b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n", 90, OUTDATED, OUTDATED),
        (dash(100), dash(101), 2, NEWER, NEWER),
        (dash(100), dash(80, published=9), 2, OUTDATED, OUTDATED),
        (dash(100), dash(80, published=9), 4, RESTARTED, OUTDATED),
        (ads(20), ads(2, published=4), 1, NEWER, NEWER),
        (dash(100), dash(60), 4, RESTARTED, RESTARTED),
        (dash(100, published=9), dash(100), 2, OUTDATED, OUTDATED),
        (dash(100), dash(2, started=20), 2, RESTARTED, OUTDATED),
        (dash(100, started=20), dash(105), 4, RESTARTED, RESTARTED),
        (dash(100, published=40), dash(100), 1, NEWER, NEWER),
        (dash(100, published=9), dash(100), 2.1, NEWER, NEWER),
        (patch(9), patch(8), 2, OUTDATED, OUTDATED),
        (patch(8), patch(9), 2, NEWER, NEWER),
    ],
    ids=lambda _: "",
)
def test_versions(old, new, stalled_s, same_origin, other_origin):
    old, new = (timeline_of(parse_playlist(one)) for one in (old, new))
    found = [compare(new, old, stalled_s, is_other_origin=one) for one in (False, True)]
    assert found == [same_origin, other_origin]


def test_the_end_of_an_mpd_is_that_of_its_shortest_audio_or_video():
    parsed = parse_playlist(
        mpd(
            track('<S t="0" d="20" r="99"/>'),
            '<Period start="P0DT1H">'
            + track('<S t="0" d="20" r="1"/><S t="100" d="20"/>\n<S d="10" r="1"></S>')
            + track(
                "<S d='15' t='1000' r='3'/><S d='14'/><S d='14'/>",
                "audio",
                "a/$Time$.m4s",
                'presentationTimeOffset="950"',
            )
            + track('<S t="0" d="10"/>', "text")
            + "</Period>",
            f'<Period start="PT2H">{track("")}</Period>',
        )
    )
    assert (parsed.end_s, parsed.longest_s, parsed.inits) == (3613.8, 2, ("video.mp4", "audio.mp4"))
    assert parsed.listed == (
        "video-009.m4s",
        "video-008.m4s",
        "video-007.m4s",
        "a/1074.m4s",
        "a/1060.m4s",
        "a/1045.m4s",
    )
    assert parsed.upcoming == ("video-010.m4s", "a/1088.m4s")


@pytest.mark.parametrize(
    "entries", ["", '<S t="0" d="20" r="-1"/>', '<S d="x"/>', "<S", "</SegmentTimeline>"]
)
def test_an_mpd_without_a_usable_timeline_has_no_end(entries):
    assert parse_playlist(mpd(track(entries))).end_s is None


@pytest.mark.parametrize("earlier", [1, 40])
def test_a_period_without_a_start_follows_the_one_before(earlier):
    video = track('<S t="0" d="20" r="4"/>')
    periods = [f'<Period duration="PT10S"><!-- <Period> -->{video}</Period>'] * earlier
    announced = f"<Period>{video}</Period>"
    assert parse_playlist(mpd(*periods, f"<Period>{video}</Period>", announced)).end_s == 10 * earlier + 10


@pytest.mark.parametrize("place", ["{0}<SegmentTimeline>", "<SegmentTimeline>{0}"])
@pytest.mark.parametrize("media", ["$Number$", "$Time$"])
@pytest.mark.parametrize("after", ["", '<S t="211" d="7"/>'])
def test_a_pattern_of_durations_equals_its_entries(place, media, after):
    pattern = place.format('<Pattern id="a1"><P d="19" r="1"/><P d="22"/></Pattern>')
    short = track(f'<S t="50" r="7" p="a1" pE="1"/>{after}', "audio", media).replace(
        "<SegmentTimeline>", pattern
    )
    entries = '<S t="50" d="19"/>' + '<S d="22"/><S d="19" r="1"/>' * 2 + '<S d="22"/>'
    assert parse_playlist(mpd(short)) == parse_playlist(mpd(track(entries + after, "audio", media)))
    assert parse_playlist(mpd(short)).end_s == (21.8 if after else 21.1)


def test_an_mpd_with_a_window_of_a_day_has_an_end():
    entries = "".join(f'<S t="{20 * number}" d="20"/>\n' for number in range(43_200))
    parsed = parse_playlist(mpd(track(entries) + track(entries, "audio")))
    assert (parsed.end_s, parsed.upcoming[0]) == (86_400, "video-43205.m4s")


BY_CLOCK = track("", more='duration="20"').replace("<SegmentTimeline>\n\n</SegmentTimeline>", "")


@pytest.mark.parametrize(
    ("period", "newest", "are_all"),
    [
        (BY_CLOCK, ["video-054.m4s"], True),
        (f'<Period start="PT96S">{BY_CLOCK}</Period>', ["video-006.m4s"], False),
        (f'<Period duration="PT50S">{BY_CLOCK}</Period>', [], False),
        (track('<S t="0" d="10" r="1"/><S d="20" r="-1"/>'), ["video-055.m4s"], True),
        (track('<S t="5" d="20" r="-1"/>', media="$Time$"), ["985"], True),
    ],
    ids=["template", "new period", "ended period", "open timeline", "times"],
)
def test_the_segment_that_is_due_after_101_seconds(period, newest, are_all):
    uris, reach_back = due_uris(parse_playlist(mpd(period)), unix_time("2026-01-01T00:00:10Z") + 101)
    assert (uris[:1], reach_back) == (newest, are_all)


@pytest.mark.speed
@pytest.mark.nightly
def test_a_window_of_four_hours_is_read_four_times_as_fast_as_by_an_xml_parser():
    """It is read in the event loop."""
    entries = '<S t="0" d="20"/>' + '<S d="19"/><S d="21"/>\n' * 3600
    body = mpd("".join(track(entries, kind) for kind in ("video", "audio") * 4))
    assert parse_playlist(body).end_s == 14_402
    assert least_cpu_s(parse_playlist, body) <= least_cpu_s(ElementTree.fromstring, body) / 4
