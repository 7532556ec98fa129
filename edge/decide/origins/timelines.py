"""How far a live playlist has come, and which of two versions is newer. The same rules hold for HLS and DASH.

A playlist must not go back because an origin or a node answers that lags (RFC 8216 §6.2.2). But an encoder that
restarts begins again with low numbers, and a backup encoder may have numbers of its own. So a version is withheld
only while all signs agree that it is older, and one of the same origin only until its encoder would count as dead.

"Numbers" are media sequence numbers, or the times of DASH. Two origins are aligned if they give each segment the same
number and name. "Dates" are those of EXT-X-PROGRAM-DATE-TIME. `..._TARGETS` are times in target durations.
"""

import math
import re
from collections.abc import Iterator
from enum import Enum
from itertools import islice
from typing import NamedTuple

DEAD_TARGETS = 1.5  # without a new segment for so long, an encoder breaks RFC 8216 §6.2.1
PAUSE_TARGETS = 2.0  # less may be due to when a node happens to look
BREAK_MAX_S = 600.0  # of ads
SEGMENT_MIN_S = 0.5  # so that no origin is checked all the time
SEGMENT_DEFAULT_S = 2.0
_LATE_SEGMENTS = 1.15
_LATE_PARTS = 2.0  # players hold back three
_LAG_MAX_S = 60.0  # of one origin behind another
# Segments by which an aligned origin may differ
_NEAR = 3.0  # in any case: players bridge that, whatever the reason is
_BEHIND_UNDATED = 5.0  # if no dates tell a lag from other numbers
_GAPS_MIN = 2  # in a row; a single one is a glitch of the input
_SHORTEST_S = 1.0  # of segments, on average
_NUMBER = re.compile("[0-9]+")


class Timeline(NamedTuple):
    """The end of one version of a playlist. By default that of a playlist that is not live."""

    # HLS: the number of the next segment, and a fraction for its parts. DASH: seconds of the presentation.
    # None: it lists no segments, like a multivariant playlist, or an MPD whose players compute them from the time.
    end: float | None = None
    step: float = 1.0  # what a segment adds to `end`
    target_s: float = 2.0  # of the longest segment that may come
    segment_s: float = 2.0  # of the longest of its last segments
    part_s: float = 0.0  # the same for parts; 0 without any
    segments: int = 0  # HLS: how many it lists
    names: tuple[str, ...] = ()  # HLS: file names of its last segments; empty for a gap
    gaps: int = 0  # HLS: how many of its last segments are marked as missing
    lacks_segments: bool = False  # DASH without an end: the origin no longer writes what the MPD promises
    ends_at: float = 0.0  # HLS: the date of the end of its last segment, Unix time; 0: not given
    epoch: str = ""  # DASH: when the encoder has started, ISO 8601
    published: float = 0.0  # DASH: Unix time
    period_s: float = 0.0  # DASH: the start of its last period
    lead_s: float = 0.0  # DASH: so much of it is announced ahead, such as an ad break, and may still be cut
    is_live: bool = False
    is_empty: bool = False  # it has no segment yet

    @property
    def late_s(self) -> float:
        """After how long without a new segment or part the next one is late."""
        return self.lead_s + min(_LATE_SEGMENTS * self.segment_s, _LATE_PARTS * self.part_s or math.inf)

    @property
    def is_blank(self) -> bool:
        """Whether it goes on without media."""
        return self.gaps >= _GAPS_MIN or self.lacks_segments

    def is_after(self, other: Timeline) -> bool:
        """Whether it has a segment or part that comes after all of the other's."""
        return self.end is not None and other.end is not None and self.end - self.lead_s > other.end


class Version(Enum):
    """How a new version of a playlist relates to the one that viewers have."""

    NEWER = "newer"  # or equal, or not comparable
    OUTDATED = "outdated"
    RESTARTED = "restarted"  # it has other numbers or names, which count from now on


def continues(new: Timeline, old: Timeline, stalled_s: float) -> bool:
    """Whether players can go on from `old`, which has not advanced for `stalled_s`, with another origin's version.

    Its numbers must be near the old ones, and it must have the same names for them.
    """
    if new.epoch != old.epoch or new.is_empty:
        return False
    if new.end is None or old.end is None:  # one lists no segments, so there are no numbers to compare
        return True
    if new.epoch:  # two MPDs that count seconds from the same moment
        return old.end - old.lead_s - new.end <= _LAG_MAX_S
    ahead = (new.end - old.end) / old.step  # segments
    if new.ends_at and old.ends_at:
        # An origin that merely lags is as far behind by its dates as by its numbers.
        ahead_by_date = (new.ends_at - old.ends_at) / old.segment_s
        is_near = abs(ahead - ahead_by_date) < _NEAR and -ahead * old.segment_s <= _LAG_MAX_S
    else:
        missed = 0.0 if old.is_blank else stalled_s / old.segment_s  # gaps keep up with the time
        is_near = -_BEHIND_UNDATED <= ahead <= _NEAR + missed
    has_same_name = _has_same_name(new, old)
    return is_near and (_has_similar_names(new, old) if has_same_name is None else has_same_name)


def extends(new: Timeline, old: Timeline, stalled_s: float) -> bool:
    """Whether a version of the same origin only adds segments.

    Unlike `continues`, it ignores dates and the form of names, because ads and corrected clocks change these.
    """
    if new.epoch != old.epoch or new.end is None or old.end is None or new.end < old.end:
        return False
    if (has_same_name := _has_same_name(new, old)) is not None:
        return has_same_name
    # No name can be compared. So it must not have added more segments than fit into the time.
    return new.end - old.end <= _NEAR + stalled_s / _SHORTEST_S


def _has_same_name(new: Timeline, old: Timeline) -> bool | None:
    """Whether both have one name for their last common segment; None if they have none in common."""
    common_end = int(min(new.end or 0, old.end or 0))

    def backwards(timeline: Timeline) -> Iterator[str]:
        surplus = int(timeline.end or 0) - common_end  # segments that the other one does not have yet
        return islice(reversed(timeline.names), surplus, None)

    pairs = zip(backwards(new), backwards(old), strict=False)
    return next((name == other for name, other in pairs if name and other), None)


def _has_similar_names(new: Timeline, old: Timeline) -> bool:
    """Whether the names differ in numbers only."""
    new_forms, old_forms = (
        {_NUMBER.sub("0", name) for name in timeline.names if name} for timeline in (new, old)
    )
    return len(old_forms) != 1 or not new_forms or old_forms <= new_forms  # random names tell nothing


def may_have_own_numbers(new: Timeline, old: Timeline) -> bool:
    """Whether a version that `continues` another is behind it, and no date shows that it only lags."""
    is_behind = old.is_after(new._replace(end=new.end and new.end + old.gaps))
    return is_behind and not (new.epoch or (new.ends_at and old.ends_at))


def compare(new: Timeline, old: Timeline, stalled_s: float, *, is_other_origin: bool = False) -> Version:
    """Compare a new version with the old one, which had not advanced for `stalled_s` when the new one was fetched."""
    if new.is_empty and old.is_live and not old.is_empty and old.is_after(new):
        return Version.OUTDATED
    # A version that does not fit may be an old copy or a new beginning. It is believed once the old one is dead.
    doubtful = Version.RESTARTED if stalled_s >= DEAD_TARGETS * old.target_s else Version.OUTDATED
    if is_other_origin and old.is_live and not continues(new, old, stalled_s):
        return doubtful
    if not new.is_live:
        return Version.NEWER
    if new.epoch != old.epoch:  # the encoder of an MPD has another start time
        return Version.RESTARTED if new.epoch > old.epoch or new.published > old.published else doubtful
    if new.period_s > old.period_s:
        return Version.NEWER
    if not old.is_after(new):  # it lacks no segment, so only the date of an MPD can show that it is older
        is_earlier = (new.end or 0) <= (old.end or 0) and 0 < new.published < old.published
        earlier_s = old.published - new.published
        may_lag = stalled_s <= old.target_s and earlier_s <= _BEHIND_UNDATED * old.target_s
        return Version.OUTDATED if is_earlier and may_lag else Version.NEWER
    # It ends before the old one.
    if is_other_origin:  # that origin is aligned, and will catch up
        return Version.OUTDATED if old.is_live and stalled_s <= _LAG_MAX_S else doubtful
    # Lower numbers with a later date or other names show a restart. An MPD must also have gone back far, because a
    # server that lags may date each MPD when it is requested.
    is_later_mpd = new.published > old.published and not continues(new, old, stalled_s)
    is_later = is_later_mpd or new.ends_at > old.ends_at > 0
    is_new_server = stalled_s > 0 and (is_later or _has_same_name(new, old) is False)
    return Version.RESTARTED if is_new_server else doubtful


def lost_s(new: Timeline, old: Timeline, stalled_s: float) -> float:
    """For how much of the `stalled_s` between two versions the encoder has written nothing."""
    added_segments = ((new.end or 0.0) - (old.end or 0.0)) / new.step
    return stalled_s - added_segments * max(new.segment_s, old.segment_s)


def may_have_restarted(new: Timeline, old: Timeline, stalled_s: float, unseen_s: float) -> bool:
    """Whether an HLS playlist that seems to go on may be of a new broadcast. Both versions are from one origin.

    Its numbers have jumped. Or it lists old ones after a pause, and all its segments may have been written anew in
    the `unseen_s` for which nobody has looked.
    """
    if not (new.segments and new.is_after(old)):
        return False
    added = (new.end or 0.0) - (old.end or 0.0)
    added_min_s = added * min(new.segment_s, _SHORTEST_S)
    if added_min_s > 2 * stalled_s + _BEHIND_UNDATED * new.target_s:  # far more than fits into the time
        return True
    has_paused = lost_s(new, old, stalled_s) >= PAUSE_TARGETS * new.target_s
    lists_old_numbers = added < new.segments
    may_all_be_new = new.segments <= 1 + 2 * unseen_s / new.segment_s
    return has_paused and lists_old_numbers and may_all_be_new


def is_aligned(timeline: Timeline, other: Timeline) -> bool:
    """Whether two origins, asked at the same time, mean the same segment by a number. Stricter than `continues`."""
    if not (continues(timeline, other, 0.0) or continues(other, timeline, 0.0)):
        return False
    if timeline.epoch or timeline.end is None or other.end is None:  # only HLS has numbers to compare
        return True
    ahead = int(timeline.end) - int(other.end)
    if timeline.ends_at and other.ends_at:
        # The difference in numbers must match the difference in dates, within one segment.
        return abs(ahead - (timeline.ends_at - other.ends_at) / other.segment_s) < 1
    return abs(ahead) <= 1  # one of them may just have added a segment


def has_advanced(new: Timeline, old: Timeline) -> bool:
    """Whether a version that is not outdated goes further, with media or not. Without an end, any version does."""
    return new.end is None or (new.end, new.epoch) != (old.end, old.epoch) or new.lead_s < old.lead_s
