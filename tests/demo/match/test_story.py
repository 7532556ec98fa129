"""The sentences under the buttons of the match."""

import pytest

from edge.demo.match.controller import MatchFigures, describe
from edge.demo.match.moments import MOMENTS

TOSS, STAR, WICKET, *_ = MOMENTS
BEFORE = MatchFigures(watching=300, stalls=2, prefetched=5)


@pytest.mark.parametrize(
    ("moment", "now", "text"),
    [
        (
            STAR,
            MatchFigures(
                watching=391,
                elsewhere={"mumbai pune": 8, "delhi kolkata": 1, "mumbai ahmedabad": 4, "pune delhi": 0},
                stalls=2,
                prefetched=33,
                capped=("mumbai", "delhi"),
            ),
            "A star walks in: 391 viewers, 91 more than before. The nodes prefetched 28 objects, 12 of mumbai's "
            "viewers watch from ahmedabad and pune, 1 of delhi's viewers watch from kolkata, bitrates are capped in "
            "mumbai and delhi and no player had to wait.",
        ),
        (
            TOSS,
            BEFORE,
            "Toss: 300 viewers; play begins in 20 s. No player had to wait.",
        ),
        (
            WICKET,
            MatchFigures(watching=222, stalls=5, prefetched=9, capped=("a", "b", "c", "d")),
            "A wicket: 222 viewers, 78 fewer than before. Bitrates are capped in 4 cities and players had to wait "
            "3 times.",
        ),
    ],
)
def test_story_says_what_changed_since_the_moment(moment, now, text):
    assert describe(moment, 10, BEFORE, now) == text
