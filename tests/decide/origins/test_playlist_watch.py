"""Decisions that depend on the exact order of the origins' answers. tests/encoders has whole nodes."""

import pytest

from edge.decide.origins.moves import Move, StreamFault
from edge.decide.origins.playlist_watch import PlaylistWatch, Role
from edge.decide.origins.timelines import Timeline

ORIGINS = ("a", "b", "c")


def answer(watch, now, **ends):
    for origin, end in ends.items():
        watch.on_answer(origin, Timeline(end, is_live=True), now)


def serve(watch, now, origin, end):
    watch.on_served(origin, Timeline(end, is_live=True), now, from_peer=False)


def decide(watch, now):
    move = watch.decide(ORIGINS, None, now, now, is_own=False)
    return move and (move.to, move.aligned)


@pytest.fixture
def watch():
    """At second 0, the current origin has 100 segments of 2 s."""
    watch = PlaylistWatch("/live/index.m3u8")
    watch.choose(ORIGINS, None, 0.0)
    answer(watch, 0.0, a=100)
    return watch


def test_an_origin_that_has_answered_just_before_it_was_late_is_asked_again(watch):
    answer(watch, 2.25, a=100)
    assert watch.begin_check(ORIGINS, None, 2.31) == ["a", "b", "c"]


def test_viewers_do_not_wait_for_an_origin_that_goes_on_behind_them(watch):
    serve(watch, 0.0, "a", 100)
    answer(watch, 2.5, a=100, b=101)
    answer(watch, 4.5, b=102)
    serve(watch, 4.5, "b", 102)
    answer(watch, 5.5, a=101)
    assert watch.choose(ORIGINS, None, 5.5) == "b"
    assert decide(watch, 5.5) == ("b", True)


@pytest.mark.parametrize(("end", "chosen"), [(97, "b"), (100, "a")])
def test_an_origin_has_recovered_once_it_has_what_viewers_have(watch, end, chosen):
    serve(watch, 0.0, "a", 100)
    watch.on_problem("a", StreamFault.FAILING, 0.5)
    answer(watch, 1.0, a=end, b=100)
    assert watch.choose(ORIGINS, None, 1.0) == chosen


@pytest.mark.parametrize(("end", "move"), [(102, ("c", True)), (101, None)])
def test_only_an_aligned_origin_takes_over_while_players_have_a_buffer(watch, end, move):
    serve(watch, 0.0, "a", 100)
    answer(watch, 2.5, a=100, b=7, c=101)
    answer(watch, 3.5, a=100, b=8, c=101)
    assert decide(watch, 3.5) is None
    answer(watch, 5.0, a=100, b=8, c=end)
    assert decide(watch, 5.0) == move


def test_other_numbers_are_accepted_after_five_target_durations(watch):
    serve(watch, 0.0, "a", 100)
    for second in range(3, 10):
        answer(watch, second, a=100, b=second // 2)
        assert decide(watch, second) is None
    answer(watch, 10.0, a=100, b=5)
    assert decide(watch, 10.0) == ("b", False)


def test_a_stream_does_not_move_to_an_origin_that_lags_if_another_one_is_level(watch):
    serve(watch, 0.0, "a", 100)
    answer(watch, 2.5, a=100, b=98, c=101)
    answer(watch, 3.5, a=100, b=99, c=101)
    assert decide(watch, 3.5) is None
    answer(watch, 4.5, a=100, b=99, c=102)
    assert decide(watch, 4.5) == ("c", True)


@pytest.mark.parametrize(("end", "move"), [(101, ("b", True)), (500, None)])
def test_a_node_that_has_served_nothing_compares_the_origins(watch, end, move):
    answer(watch, 2.5, a=100, b=end)
    answer(watch, 4.5, a=100, b=end + 1)
    assert decide(watch, 4.5) == move


def test_a_playlist_that_only_the_backup_has_waits_five_of_its_target_durations():
    watch = PlaylistWatch("/live/index.m3u8")
    watch.choose(ORIGINS, None, 0.0)
    moves = {}
    for second in range(31):
        watch.on_problem("a", StreamFault.FAILING, second)
        watch.on_answer("b", Timeline(second // 6, target_s=6, segment_s=6, is_live=True), second)
        moves[second] = decide(watch, second)
    assert {second: move for second, move in moves.items() if move} == {30: ("b", False)}


@pytest.mark.parametrize(
    ("playlist", "now", "ends", "chosen"),
    [
        pytest.param("/live/index.m3u8", 3.5, {"a": 100, "b": 105}, "b", id="dead"),
        pytest.param("/live/index.m3u8", 2.9, {"a": 100, "b": 105}, "a", id="only late"),
        pytest.param("/live/index.m3u8", 3.5, {"a": 101, "b": 105}, "a", id="recovered"),
        pytest.param("/live/index.m3u8", 5.0, {"a": 100, "b": 105}, "a", id="both stand still"),
        pytest.param("/live/audio.m3u8", 3.5, {"a": 100, "b": 105}, "a", id="another rendition"),
    ],
)
def test_the_move_of_another_node_proves_that_an_origin_advances(watch, playlist, now, ends, chosen):
    """The other node has looked a moment earlier, when the numbers were just near enough to count as aligned."""
    serve(watch, 0.0, "a", 100)
    answer(watch, 2.5, a=100, b=105)
    move = Move("b", "a", StreamFault.FROZEN, playlist, 0.0, aligned=True)
    answer(watch, now, **ends)
    watch.decide(ORIGINS, move, now, now, is_own=False)
    assert watch.choose(ORIGINS, move, now) == chosen


@pytest.mark.parametrize(("is_of_viewer", "chosen"), [(False, "b"), (True, "a")])
def test_an_own_request_keeps_only_a_viewer_s_playlist_from_a_backup(watch, is_of_viewer, chosen):
    """A worker that has not seen the multivariant playlist learns from its own request that this one is video."""
    watch.role, watch.is_of_viewer = Role.UNKNOWN, is_of_viewer
    serve(watch, 0.0, "a", 100)
    answer(watch, 2.5, a=99, b=101)
    watch.role = Role.MAIN
    watch.on_own_request("a", Timeline(99, is_live=True))
    assert watch.choose(ORIGINS, None, 2.5) == chosen
    assert watch.would_confuse("b") == is_of_viewer
