"""The parts of the final that are played, and the paths that fail in them. Times are seconds of the match."""

from typing import NamedTuple

from edge.state.places import ZoneIsp


class Failure(NamedTuple):
    """A thin link that the viewers of a place share to their own zone, or a bad last mile to all zones."""

    place: ZoneIsp
    at_s: int
    repaired_at_s: int
    kbps: int  # for each viewer who is there when it begins
    is_last_mile: bool = False


PARTS = {
    # From 16 to 28 million viewers. Pune fills up.
    "ramp": (
        Failure(("mumbai", "jio"), 2400, 3300, 200),
        Failure(("hyderabad", "jio"), 2400, 3000, 250),
        Failure(("hyderabad", "airtel"), 2400, 3000, 600),
        Failure(("ahmedabad", "jio"), 2400, 3300, 100),
        Failure(("kolkata", "bsnl"), 2500, 3300, 250, is_last_mile=True),
    ),
    # From 37 to 51 million, with the steepest rise. Hyderabad and Chennai both want Bangalore.
    "surge": (
        Failure(("mumbai", "jio"), 18_600, 20_100, 200),
        Failure(("hyderabad", "jio"), 18_600, 19_500, 200),
        Failure(("hyderabad", "airtel"), 18_600, 19_500, 200),
        Failure(("chennai", "jio"), 18_600, 20_100, 250),
        Failure(("chennai", "airtel"), 18_600, 19_800, 250),
        Failure(("delhi", "airtel"), 18_700, 19_800, 600),
    ),
    # From 54 to 59 million. There is little room anywhere, and three zones try Bangalore at once.
    "peak": (
        Failure(("mumbai", "airtel"), 20_400, 21_300, 200),
        Failure(("delhi", "jio"), 20_400, 21_500, 250),
        Failure(("chennai", "bsnl"), 20_400, 21_300, 100),
        Failure(("pune", "jio"), 21_200, 21_500, 200),
    ),
}
