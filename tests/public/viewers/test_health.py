"""The health of sessions follows from their requests and the stream's playlists, with players of all kinds."""

import random
from collections import Counter
from statistics import mean

import pytest

from edge.cache.live import LiveStreams
from edge.config import RoutingConfig
from edge.http.keys import kind_of
from edge.playlists.parse import parse_playlist
from edge.public.viewers.finished import Finished
from edge.public.viewers.geo import Locator
from edge.public.viewers.health import SESSIONS_MAX, HealthMeter
from edge.state.viewers.active import Viewers
from edge.state.viewers.counts import Sampling
from edge.state.viewers.place_sums import quality_of
from edge.state.viewers.refused import PER_ADDRESS_MAX, REFUSED_FOR_S
from edge.state.viewers.session_health import TROUBLE, State

PLAYLIST = "/live/v/a.m3u8"


def hls(name="{}.ts", seconds=2.0, tail=""):
    entries = "".join(f"#EXTINF:{seconds},\n{name.format(number)}\n" for number in range(6))
    return f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n{entries}{tail}"


def mpd(template, kind="dynamic"):
    return (
        f'<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="{kind}" minimumUpdatePeriod="PT0.5S"><Period start="PT0S">'
        f'<AdaptationSet mimeType="video/mp4">{template}<Representation id="v" bandwidth="1"/>'
        "</AdaptationSet></Period></MPD>"
    )


NUMBERS = '<SegmentTemplate media="v/$Number$.m4s" duration="180000" timescale="90000"/>'
TIMES = (
    '<SegmentTemplate media="v/$Time$.m4s" timescale="90000">'
    '<SegmentTimeline><S t="0" d="180000" r="5"/></SegmentTimeline></SegmentTemplate>'
)
PARTS = '#EXT-X-PART:DURATION=0.5,URI="6.0.ts"\n'
# Playlist, its text, and the path of the segment with a number.
STREAMS = {
    "hls": (PLAYLIST, hls(), "/live/v/{}.ts".format),
    "hls without numbers": (PLAYLIST, hls("{}-a1b.ts"), "/live/v/{}-a1b.ts".format),
    "dash with numbers": ("/live/a.mpd", mpd(NUMBERS), "/live/v/{}.m4s".format),
    "dash with times": ("/live/a.mpd", mpd(TIMES), lambda number: f"/live/v/{180_000 * number}.m4s"),
}


class Process:
    """What counts viewers in a node or a worker."""

    def __init__(self, playlist=PLAYLIST, text=None, places_file=""):
        self.live, self.viewers = LiveStreams(lambda: 0.0), Viewers()
        self.meter = HealthMeter(
            self.viewers, Locator(RoutingConfig(places_file=places_file)), lambda: self.live.durations
        )
        self.learn(playlist, text or hls())
        self.is_stuck = self.has_variants = False

    def learn(self, playlist, text):
        self.live.learn(playlist, parse_playlist(text.encode()))

    def request(self, path, now, *, viewer="a", status=200, cmcd="", address="", size_bytes=0, took_s=0):
        done = Finished(
            "GET",
            path,
            path,
            kind_of(path),
            "",
            False,
            address,
            "",
            viewer,
            "",
            "",
            status,
            "",
            size_bytes,
            cmcd,
            began_s=now - took_s,
            ended_s=now,
        )
        if done.is_served:
            self.viewers.record(viewer, now, address)
        self.meter.on_request(viewer, done, now, is_variant=self.has_variants)

    def states(self, now):
        counts = Counter()
        for sums in self.meter.survey(lambda _: self.is_stuck, now).places.values():
            counts.update({state: round(count) for state, count in sums.states.items()})
        return counts

    def play(self, requests):
        """The share of the time in which a session is in trouble that gets these paths at these times."""
        troubled, now = [], 0.0
        for at, path in requests:
            while (now := now + 0.25) < at:
                self.request(PLAYLIST, now)
                troubled.append(self.states(now) not in ({State.WELL: 1}, {State.RECOVERED: 1}))
            self.request(path, at)
            now -= 0.25
        return mean(troubled)


@pytest.mark.parametrize("stream", STREAMS)
@pytest.mark.parametrize("every_s", [2, 2.5, 4, 8])
def test_the_share_of_late_time_is_that_of_stalled_time(stream, every_s):
    playlist, text, path_of = STREAMS[stream]
    late = Process(playlist, text).play((every_s * number, path_of(number)) for number in range(100))
    assert late == pytest.approx(1 - 2 / every_s, rel=0.3)


def test_durations_that_differ_from_the_mean_do_not_add_up():
    rng, at = random.Random(1), 0.0
    requests = [(at := at + rng.uniform(1.5, 2.55), f"/live/v/{number}.ts") for number in range(1500)]
    assert Process().play(requests) == 0


def test_a_long_healthy_time_does_not_delay_the_verdict():
    process = Process(text=hls(seconds=2.2))
    assert process.play((2 * number, f"/live/v/{number}.ts") for number in range(500)) == 0
    process.request("/live/v/500.ts", 1007)
    assert process.states(1007.5) == {State.LATE: 1}


@pytest.mark.parametrize("stream", ["hls", "dash with numbers", "dash with times"])
def test_a_proxy_may_send_most_segments_to_other_nodes(stream):
    (playlist, text, path_of), rng = STREAMS[stream], random.Random(1)
    numbers = [number for number in range(600) if number < 2 or rng.random() < 1 / 4]
    assert Process(playlist, text).play((2 * number, path_of(number)) for number in numbers) == 0


def test_a_player_behind_the_edge_may_load_in_bursts():
    times = [0.0] * 25 + [30.0 * (1 + number // 15) for number in range(60)]
    assert Process().play((at, f"/live/v/{number}.ts") for number, at in enumerate(times)) == 0


@pytest.mark.parametrize("has_variants", [False, True])
def test_a_player_may_change_bitrates_pause_and_seek(has_variants):
    process = Process()
    process.has_variants = has_variants
    process.learn("/live/w/a.m3u8", hls())
    changing = [(2 * number, f"/live/{'vw'[number // 7 % 2]}/{number}.ts") for number in range(40)]
    paused = [(60 + 2 * number, f"/live/w/{number}.ts") for number in range(40, 50)]
    back = [(160 + 2 * number, f"/live/w/{number}.ts") for number in range(10)]
    assert process.play([*changing, *paused, *back]) == 0


def test_parts_are_late_after_a_gap_but_not_after_a_change_of_bitrate():
    process = Process(text=hls(tail=PARTS))
    process.learn("/live/w/a.m3u8", hls(tail=PARTS))
    paths = (f"/live/{'vw'[number // 30 % 2]}/{number // 4}.{number % 4}.ts" for number in range(200))
    assert process.play((number / 2, path) for number, path in enumerate(paths)) == 0
    process.request("/live/v/50.0.ts", 108)
    assert process.states(109) == {State.LATE: 1}


def test_recordings_are_never_late():
    process = Process(text=hls(tail="#EXT-X-ENDLIST\n"))
    assert process.play((8 * number, f"/live/v/{number}.ts") for number in range(20)) == 0


def test_cmcd_refines_the_model():
    process = Process()
    process.request("/live/v/1.ts", 0, cmcd="bs")
    assert process.states(0.5) == {State.LATE: 1}
    process.request("/live/v/2.ts", 9, cmcd="bl%3D20000")
    assert [process.states(now) for now in (9.5, 11.5)] == [{State.RECOVERED: 1}, {State.WELL: 1}]


@pytest.mark.parametrize(
    ("second_at", "cmcd", "state"),
    [
        pytest.param(7, "", State.LATE, id="after a late segment"),
        pytest.param(2, "su", State.LATE, id="the player says so"),
        pytest.param(2, "", State.WELL, id="a pause"),
    ],
)
def test_a_player_that_has_waited_a_minute_for_a_segment_is_still_late(second_at, cmcd, state):
    process = Process()
    process.request("/live/v/1.ts", 0)
    process.request("/live/v/2.ts", second_at)
    states = Counter()
    for now in range(10, 70, 2):
        process.request(PLAYLIST, now, cmcd=cmcd)
        states += process.states(now + 0.5)
    assert states == {state: 30}
    for number in range(3, 8):
        process.request(f"/live/v/{number}.ts", 64 + 2 * number)
    assert not any(state in TROUBLE for state in process.states(78))


@pytest.mark.parametrize(("took_s", "state"), [(2.5, State.WELL), (9, State.LATE)])
def test_a_long_wait_for_the_first_segment_is_a_stall(took_s, state):
    process = Process()
    process.request("/live/v/1.ts", 10, took_s=took_s)
    assert process.states(15) == {state: 1}


def test_a_viewer_who_leaves_after_a_stall_is_not_in_trouble():
    process = Process()
    process.request("/live/v/1.ts", 0)
    process.request("/live/v/2.ts", 7)
    assert [process.states(now) for now in (7.5, 12)] == [{State.LATE: 1}, {State.RECOVERED: 1}]


def test_a_download_that_the_player_has_given_up_is_no_stall():
    process = Process()
    process.learn("/live/w/a.m3u8", hls())
    process.has_variants = True
    requests = [(2 * number, f"/live/{'w' if number < 3 else 'v'}/{number}.ts") for number in range(12)]
    assert process.play(sorted([*requests, (15.5, "/live/w/3.ts")])) == 0


@pytest.mark.parametrize("audience", [2000, pytest.param(20_000, marks=pytest.mark.nightly)])
def test_the_sample_sees_a_provider_with_2_percent_of_the_viewers(tmp_path, audience):
    """About ten of its sessions are followed, so each secret gives another estimate of its size."""
    (places := tmp_path / "places").write_text("10.0.0.0/8 mumbai jio\n11.0.0.0/8 mumbai bsnl\n")
    rng, estimates = random.Random(1), []
    for _ in range(10):
        process = Process(places_file=str(places))
        process.viewers.use(Sampling(secret=rng.getrandbits(32)))
        for number in range(2):
            for viewer in range(audience):
                is_small = viewer % 50 == 0
                address = f"{10 + is_small}.{viewer // 200}.{viewer % 200}.1"
                cmcd = "br%3D800" + "%2Cbs" * is_small
                process.request(
                    f"/live/v/{number}.ts", 2 * number, viewer=f"v{viewer}", address=address, cmcd=cmcd
                )
            survey = process.meter.survey(lambda _: False, 2 * number + 0.5)
        stalls = {place.isp: place.stalls for place in quality_of(survey.places, 5, 1)}
        assert (stalls["bsnl"], stalls["jio"]) == (1000, 0)
        estimates.append(survey.places["mumbai", "bsnl"].count(State.LATE))
    assert mean(estimates) == pytest.approx(audience / 50, rel=0.3)


@pytest.mark.parametrize(("cmcd", "state"), [("bl%3D500", State.LATE), ("", State.WELL)])
def test_a_small_reported_buffer_runs_out_sooner(cmcd, state):
    process = Process()
    process.request("/live/v/1.ts", 0)
    process.request("/live/v/2.ts", 2, cmcd=cmcd)
    process.request("/live/v/3.ts", 7)
    assert process.states(8) == {state: 1}


def test_failures_and_stuck_streams_count_once_the_buffer_is_empty():
    process = Process()
    process.request("/live/v/1.ts", 0)
    process.request("/live/v/2.ts", 2, status=502)
    assert [process.states(now) for now in (3, 7)] == [{State.WELL: 1}, {State.FAILED: 1}]
    process.request("/live/v/2.ts", 7)
    process.is_stuck = True
    assert [process.states(now) for now in (8.5, 10)] == [{State.RECOVERED: 1}, {State.STUCK: 1}]


def test_a_player_that_repeats_the_end_of_a_stuck_stream_is_stuck():
    process = Process()
    process.is_stuck = True
    for now in (0, 8):
        for number in (3, 4, 5):
            process.request(f"/live/v/{number}.ts", now)
    assert process.states(9) == {State.STUCK: 1}
    process.request("/live/v/6.ts", 9)  # only another rendition is stuck
    assert process.states(10) == {State.WELL: 1}


@pytest.mark.parametrize(
    ("stream", "last"), [("hls", hls(tail="#EXT-X-ENDLIST\n")), ("dash with numbers", mpd(NUMBERS, "static"))]
)
def test_the_viewers_of_a_stream_that_has_ended_are_not_in_trouble(stream, last):
    playlist, text, path_of = STREAMS[stream]
    process = Process(playlist, text)
    process.request(path_of(5), 0)
    process.learn(playlist, last)
    assert process.states(9) == {State.ENDED: 1}


def test_a_bounded_sample_stands_for_all_viewers():
    process, count = Process(), 40 * SESSIONS_MAX
    for number in range(count):
        process.request("/live/v/1.ts", 0, viewer=str(number), cmcd="bs" * (number % 2))
    states = process.states(0.5)
    assert len(process.meter._sessions) <= SESSIONS_MAX
    assert states.total() == pytest.approx(count, abs=1)
    assert states[State.LATE] == pytest.approx(count / 2, rel=0.55)  # six standard deviations


def test_sessions_that_one_address_invents_have_little_weight():
    process = Process()
    for number in range(100):
        process.request("/live/v/1.ts", 0, viewer=f"real {number}", address=f"10.0.0.{number}")
        process.request("/live/v/1.ts", 0, viewer=f"made {number}", address="10.9.9.9", cmcd="bs")
    assert process.states(0.5) == {State.WELL: 100, State.LATE: 16}


def test_refused_viewers_count_once_until_they_are_served_or_forgotten():
    process = Process()
    for viewer, refusal in (("a", "key"), ("a", "key"), ("b", "unknown"), ("c", "full")):
        process.meter.on_refused(viewer, "10.0.0.1", viewer, refusal, 0)
    for number in range(2 * PER_ADDRESS_MAX):
        process.meter.on_refused(str(number), "10.9.9.9", str(number), "missing", 1)
    process.request(PLAYLIST, 1, viewer="c")
    survey = process.meter.survey(lambda _: False, 2)
    assert survey.refused == {"token_key": 1, "unknown_country": 1, "token_missing": PER_ADDRESS_MAX}
    assert survey.overflowed == PER_ADDRESS_MAX
    assert process.meter.survey(lambda _: False, 1 + REFUSED_FOR_S).refused == {}


@pytest.mark.parametrize(
    ("every_s", "kbps", "poor"),
    [(2, 3000, 0), (2, 1500, 0), (2, 700, 1), (3, 3000, 1)],
    ids=["steady", "one rendition lower", "two renditions lower", "stalls"],
)
def test_a_session_is_poor_if_it_stalls_or_gets_far_less_than_it_had(tmp_path, every_s, kbps, poor):
    (places := tmp_path / "places").write_text("10.0.0.0/8 mumbai jio\n")
    process, now = Process(places_file=str(places)), 0.0
    filling_its_buffer = [(0.25, 3000)] * 40 * (every_s == 2)
    for number, (pause_s, rate) in enumerate(
        [*filling_its_buffer, *[(2, 3000)] * 5, *[(every_s, kbps)] * 10]
    ):
        now += pause_s
        process.request(f"/live/v/{number}.ts", now, address="10.0.0.1", size_bytes=250 * rate)
        process.states(now)
    [stats] = process.meter.survey(lambda _: False, now + 5).paths.values()  # its viewer has just left
    assert (stats.addresses, stats.poor, stats.kbps) == (1, poor, 2 * kbps / every_s)


def test_segments_that_play_while_they_arrive_are_not_late():
    """With low latency, each response takes as long as its segment, give or take, and the buffer is small."""
    process, rng, ended_at = Process(), random.Random(1), 0.0
    for number in range(1, 100):
        began_at, ended_at = ended_at, 2 * number + rng.uniform(0, 0.8)
        process.request(f"/live/v/{number}.ts", ended_at, cmcd="bl%3D1500", took_s=ended_at - began_at)
        assert process.states(ended_at) == {State.WELL: 1}
