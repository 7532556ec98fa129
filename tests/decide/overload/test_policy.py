from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import MonsoonConfig
from edge.decide.overload.policy import (
    REFUSALS,
    DegradationPolicy,
    RequestInfo,
    policy_for_level,
    refusal_reason,
)
from edge.decide.overload.thresholds import RESTRICTED_LOAD

POLICIES = [policy_for_level(level, MonsoonConfig(ladder_kbps=800, stale_s=900)) for level in range(5)]


def test_each_level_adds_to_the_one_below():
    level_2 = DegradationPolicy(
        level=2,
        cap_kbps=800,
        hides_renditions=True,
        stale_s=900,
        cross_zone_fills=False,
        backup_channel=True,
    )
    level_3 = replace(
        level_2,
        level=3,
        cap_kbps=400,
        shed_recorded=True,
        session_load_max=RESTRICTED_LOAD,
        retry_after_s=5,
    )
    assert [
        DegradationPolicy(),
        DegradationPolicy(level=1, cap_kbps=800, hides_renditions=True, stale_s=900),
        level_2,
        level_3,
        replace(level_3, level=4, cached_only=True, retry_after_s=10),
    ] == POLICIES
    assert [policy.admits_all for policy in POLICIES] == [True, True, True, False, False]


LIVE = RequestInfo(playlist=False, live=True, cached=False, watching=True, load=0.5)


@pytest.mark.parametrize(
    ("request_info", "at_3", "at_4"),
    [
        (LIVE, "", "uncached"),
        (replace(LIVE, cached=True), "", ""),
        (replace(LIVE, playlist=True), "", ""),
        (replace(LIVE, live=False), "recorded", "recorded"),
        (replace(LIVE, live=False, cached=True), "recorded", "recorded"),
        (replace(LIVE, live=False, playlist=True), "recorded", "recorded"),
        (replace(LIVE, playlist=True, watching=False), "", ""),
        (replace(LIVE, playlist=True, watching=False, load=RESTRICTED_LOAD), "session", "session"),
        (replace(LIVE, playlist=True, watching=False, load=2.0, admitted=True), "", ""),
        (replace(LIVE, watching=False, load=2.0), "", "uncached"),
        (replace(LIVE, playlist=True, load=2.0), "", ""),
    ],
)
def test_rejected_requests(request_info, at_3, at_4):
    assert [refusal_reason(policy, request_info) for policy in POLICIES] == ["", "", "", at_3, at_4]


@given(st.integers(0, 3), st.builds(RequestInfo, load=st.floats(0, 5)))
def test_what_a_level_rejects_the_next_level_rejects_too(level, request_info):
    reason = refusal_reason(POLICIES[level], request_info)
    assert not reason or (reason in REFUSALS and refusal_reason(POLICIES[level + 1], request_info))
