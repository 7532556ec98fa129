import pytest

from edge.state.viewers.refused import REFUSED_FOR_S, Refusal, RefusedViewers

REFUSAL = Refusal("10.0.0.1", "-", "full")


@pytest.mark.parametrize(
    ("sessions", "played", "viewers"),
    [
        pytest.param("abcdef", "", 1, id="one player that is loaded again"),
        pytest.param("aaabbbccc", "", 1, id="and retries each time"),
        pytest.param("a-ab-bc-c", "", 1, id="and has requests without a session"),
        pytest.param("aabcd", "a", 1, id="and has played before"),
        pytest.param("abcabc", "", 3, id="three players that retry"),
        pytest.param("abcdef", "abc", 3, id="three that have played, and are loaded again"),
    ],
)
def test_sessions_of_one_client(sessions, played, viewers):
    refused = RefusedViewers()
    for session in sessions:
        refused.add(session, REFUSAL, 0.0, has_played=session in played)
    assert refused.by_reason(1.0) == {"full": viewers}
    assert refused.by_reason(REFUSED_FOR_S) == {}
