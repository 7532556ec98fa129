from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from decide.views import node, view
from edge.decide.viewers.quality import (
    NO_CAP,
    SETTLE_S,
    AgreedCap,
    CapAgreement,
    CapPolicy,
    CapProposal,
    PlaceStats,
    agreed_caps,
    merge_ladders,
    place_stats,
    propose,
)
from edge.model import Load, PlaceHealth, PlaceQuality, Status, ViewerHealth
from edge.state.reports import Report

LADDER = (300, 700, 1500, 3000, 6000, 16000)
POLICY = CapPolicy(ladder_kbps=LADDER, stalls_high=0.03, stalls_low=0.01, hold_s=30)
BAD = PlaceStats(sessions=100, kbps=2400, reach_kbps=2000, stalls=0.1, stalled_viewers=0.5)
GOOD = BAD._replace(stalls=0.0, reach_kbps=20_000)
HALF_STALLED = (PlaceHealth("mumbai", "", 100, late=10, recovered=40),)


def place(isp="", *, sessions=100, reach_kbps=2000, stalls=0, cap_kbps=0):
    return PlaceQuality("mumbai", isp, sessions, 2400, reach_kbps, stalls, cap_kbps)


def cluster(*reports, places=HALF_STALLED, **options):
    """One node for each report."""
    nodes = [node(f"n{number}", **options) for number in range(len(reports))]
    return view(
        *(
            replace(one, quality=Report(1, report, 0.0, health=ViewerHealth(places)))
            for one, report in zip(nodes, reports, strict=True)
        )
    )


def test_statistics_are_weighted_by_sessions():
    reports = (place(stalls=100, sessions=30),), (place(sessions=90, reach_kbps=4000),)
    assert place_stats(cluster(*reports), 1.0) == {("mumbai", ""): PlaceStats(120, 2400, 4000, 0.025, 0.5)}


def test_viewers_of_nodes_without_reports_and_of_all_providers_count():
    places = (PlaceHealth("mumbai", "", 30), PlaceHealth("mumbai", "jio", 10, late=2, recovered=3))
    stalled = cluster((place(), place("jio")), places=places).nodes[0]
    healthy = cluster((), (), places=(PlaceHealth("mumbai", "jio", 10),)).nodes[1]
    stats = place_stats(view(stalled, healthy), 1.0)
    assert [stats["mumbai", isp].stalled_viewers for isp in ("", "jio")] == [0.1, 0.25]


def test_old_reports_and_those_of_suspects_are_ignored():
    assert place_stats(cluster((place(),)), 31.0) == {}
    assert place_stats(cluster((place(),), status=Status.SUSPECT), 1.0) == {}


@pytest.mark.parametrize(
    ("stats", "cap_kbps"),
    [
        (BAD, 1500),
        (BAD._replace(reach_kbps=0), 1500),  # below what players watch
        (BAD._replace(reach_kbps=0, kbps=0), 6000),  # only the highest bitrate is excluded
        (BAD._replace(reach_kbps=100), 300),
        (BAD._replace(stalls=0.02), NO_CAP),
        (BAD._replace(stalled_viewers=0.24), NO_CAP),
        (BAD._replace(reach_kbps=7200), NO_CAP),  # a lower bitrate would not help
    ],
)
def test_first_cap(stats, cap_kbps):
    assert propose(CapProposal(), stats, POLICY, 5.0).cap_kbps == cap_kbps


def test_reason():
    reason = propose(CapProposal(), BAD, POLICY, 5.0).reason
    assert reason == "10.0% of requests come from players with an empty buffer (100 sessions)"


def test_cap_is_lowered_further_only_after_players_could_follow():
    capped, bad = CapProposal(1500, changed_at=0.0), BAD._replace(kbps=1200)
    assert propose(capped, bad, POLICY, SETTLE_S - 0.1).cap_kbps == 1500
    assert propose(capped, bad, POLICY, SETTLE_S).cap_kbps == 700
    assert propose(CapProposal(300, changed_at=0.0), bad, POLICY, 100.0).cap_kbps == 300


def test_cap_is_raised_step_by_step():
    proposal, changes = CapProposal(1500, changed_at=0.0), []
    for now in range(1, 200):
        before, proposal = proposal, propose(proposal, GOOD, POLICY, now)
        if proposal.cap_kbps != before.cap_kbps:
            changes.append((now, proposal.cap_kbps))
    assert changes == [(31, 3000), (61, 6000), (91, NO_CAP)]


def test_few_viewers_who_still_stall_do_not_keep_a_cap():
    proposal = CapProposal(1500, changed_at=0.0, good_since=0.0)
    assert (
        propose(proposal, BAD._replace(reach_kbps=500, stalled_viewers=0.05), POLICY, 500.0).cap_kbps == 3000
    )
    assert propose(proposal, None, POLICY, 500.0).cap_kbps == 3000  # unknown


def test_moderate_stalls_restart_the_hold():
    proposal = CapProposal(1500, changed_at=0.0, good_since=0.0)
    proposal = propose(proposal, BAD._replace(stalls=0.02), POLICY, 100.0)
    assert (proposal.cap_kbps, proposal.good_since) == (1500, None)


@pytest.mark.parametrize(
    ("proposals", "cap"),
    [
        ([1500], AgreedCap(1500, 1, 1)),
        ([1500, 0], AgreedCap(None, 2, 2)),
        ([1500, 700, 0], AgreedCap(1500, 2, 3)),
        ([0, 0, 300], AgreedCap(None, 3, 3)),
    ],
)
def test_cap_is_what_more_than_half_of_the_nodes_propose(proposals, cap):
    reports = [(place(cap_kbps=cap_kbps),) for cap_kbps in proposals]
    assert agreed_caps(cluster(*reports), 1.0) == {("mumbai", ""): cap}


def test_similar_bitrates_of_several_streams_are_one_step():
    assert merge_ladders([400, 1500, 3000, 420, 1400, 6000, 3000, 0]) == (420, 1500, 3000, 6000)


def test_a_place_whose_viewers_are_rerouted_gets_no_cap():
    caps, own = CapAgreement(POLICY), (place(stalls=100),)
    assert caps.propose(own, cluster(own), 1.0)[0].cap_kbps == 1500
    assert caps.propose(own, cluster(own), 2.0, {("mumbai", "")})[0].cap_kbps == NO_CAP
    assert caps.propose(own, cluster(own), 3.0)[0].cap_kbps == 1500


@pytest.mark.parametrize(
    ("viewers", "bandwidth_kbps", "cap_kbps"),
    [
        pytest.param((0, 200, 200), 100_000, NO_CAP, id="the viewers have come from an overloaded zone"),
        pytest.param((200, 0, 0), 100_000, NO_CAP, id="this node is overloaded"),
        pytest.param((0, 200, 0), 100_000, 1500, id="only one node of the zone says so"),
        pytest.param((120, 120, 120), 100_000, 1500, id="all are merely full"),
        pytest.param((200, 200, 200), 0, 1500, id="no bandwidth is known"),
    ],
)
def test_a_lack_of_bandwidth_explains_stalls(viewers, bandwidth_kbps, cap_kbps):
    own = (place(stalls=100),)
    nodes = (
        replace(
            one,
            member=structs.replace(one.member, zone=zone),
            load=Report(1, Load(count, 0, 0, 100, 100, 0, bandwidth_kbps=bandwidth_kbps), 0.0),
        )
        for one, zone, count in zip(
            cluster(own, own, own).nodes, ("pune", "mumbai", "mumbai"), viewers, strict=True
        )
    )
    assert CapAgreement(POLICY).propose(own, view(*nodes), 1.0)[0].cap_kbps == cap_kbps


def test_removed_cap_is_not_explained_with_the_reason_for_the_cap():
    caps, own = CapAgreement(POLICY), (place(stalls=100),)
    proposed = caps.propose(own, cluster(own), 1.0)
    for reports, reason in (
        ((proposed, own), "agreed by other nodes"),
        ((), "too few players report from there"),
    ):
        ((_, kbps, why),) = caps.apply_agreed(cluster(proposed), 1.0)
        assert (kbps, "empty buffer" in why) == (1500, True)
        assert caps.apply_agreed(cluster(*reports or [()]), 1.0) == [(("mumbai", ""), None, reason)]


STATS = st.builds(
    PlaceStats,
    st.integers(1, 10_000),
    st.floats(0, 20_000),
    st.floats(0, 50_000),
    st.sampled_from([0.0, 0.02, 0.2]),
    st.sampled_from([0.05, 0.5]),
)


@given(st.lists(st.none() | STATS, max_size=60))
def test_caps_are_bitrates_of_the_ladder_and_never_rise_before_the_hold(course):
    proposal = CapProposal()
    for second, stats in enumerate(course):
        after = propose(proposal, stats, POLICY, float(second))
        assert after.cap_kbps in (NO_CAP, *LADDER)
        raised = proposal.cap_kbps and (after.cap_kbps or 10**9) > proposal.cap_kbps
        assert not raised or second - proposal.changed_at >= POLICY.hold_s
        proposal = after
