"""The rules that judge every run. Each yields what has broken it.

They know only what viewers and origins have recorded. Each exception names the page that states it.
"""

import math
import re
from collections import Counter, defaultdict

import pytest

from healthy.content import LADDER_KBPS, Channel, File, Radio, encoder_of
from healthy.faulty_origin import FIRST_COPY, PAUSE_S

QUIET_AFTER_S = 15
SOON_S = 1.0  # a cache may add this to the time that the origin takes
SHARED_S = 5  # of a body without a length (caching.md)
_SETTLED_S = 2.0  # after a fault, caches may still have its errors
_NOTICED_S = _SETTLED_S + 5  # the same, if a check has to find that the origin is back (backup-encoders.md)
_PROBED_PATHS = 3  # at a time, by each node (remedies.md)
_CHECKS_PER_S = 2  # of a failing stream, by each node at each origin
_ATTEMPTS = 3  # for one request of a viewer, while the origin fails (remedies.md)


def assert_rules(run, heading="The nodes break a rule"):
    """Fails with the first violation of each rule."""
    found = ((rule.__name__.replace("_", " "), next(rule(run), None)) for rule in RULES)
    if broken := [f"{name}: {problem}" for name, problem in found if problem]:
        pytest.fail("\n".join([heading, *broken, f"in {run.scene}"]), pytrace=False)


def origin_gets_only_what_is_asked_or_shared(run):
    """Beyond that, a node may check the health of a stream that has had a fault (backup-encoders.md)."""
    asked, checks = Counter(one.target for one in run.requested), []
    for exchange in run.fetched:
        viewers = run.viewers_of(exchange.name)
        if viewers and not isinstance(viewers[0].content, Channel):
            continue  # read in slices, so only the bytes count
        asked[exchange.target] -= 1
        is_shared = len(viewers) > 1 and not re.search(r"viewer\d", exchange.target)
        if asked[exchange.target] >= 0 or (is_shared and not _is_troubled(run, exchange)):
            continue
        if not _is_troubled(run, exchange):
            yield f"nobody asked for {exchange}"
        elif not (is_shared or exchange.is_playlist or exchange.target in _targets(run.requested)):
            yield f"nobody asked for {exchange}, and it is no check"
        checks.append(exchange)
    if checks:
        allowed = (
            _CHECKS_PER_S
            * len(run.scene.zones)
            * (max(one.began_at for one in checks) - run.scene.fault.at + 5)
        )
        allowed += (_ATTEMPTS - 1) * sum(_is_troubled(run, one) for one in run.requested)
        if len(checks) > allowed:
            yield f"{len(checks)} checks and retries, instead of at most {allowed:.0f}"


def probes_follow_failures(run):
    """They ask for what viewers have asked for. They outlast the viewers only while they fail (remedies.md)."""
    paths = {"/", *(one.path for one in (*run.requested, *run.fetched))}
    for exchange in run.probes:
        if not (_may_pause_origin(run, exchange) and exchange.target in paths):
            yield f"{exchange} is a probe without a reason"
    left_at = max(one.left_at for one in run.viewers)
    late = [one for one in run.probes if one.began_at > left_at + QUIET_AFTER_S]
    if len(late) > _PROBED_PATHS * len(run.scene.zones):
        yield f"{len(late)} probes come long after the last viewer has left"


def origin_rests_after_the_last_viewer(run):
    for exchange in run.fetched:
        left_at = max(one.left_at for one in run.viewers_of(exchange.name) or run.viewers)
        if exchange.ended_at > left_at + QUIET_AFTER_S:
            yield f"{exchange} is served {exchange.ended_at - left_at:.0f} s after the last viewer has left"


def origin_sends_no_more_than_to_a_plain_cache(run):
    for path, sent_bytes in _media_bytes(run).items():
        if sent_bytes > (plain_bytes := _plain_bytes(run, path)):
            yield f"{sent_bytes} bytes of {path}, instead of at most {plain_bytes}"


def edits_keep_each_fallback(run):
    for player in run.players:
        for kbps, urls in player.offered.items():
            if lost := [
                copy for copy in player.content.copies if not any(f"/{copy}/" in url for url in urls)
            ]:
                yield f"{player.name} cannot reach copy {lost[0]} of {kbps} kbit/s"


def failures_reach_players_in_time(run):
    """After two of its three segments, a player must know that the playlist of a failing origin will not go on."""
    fault = run.scene.fault
    for player in run.players if fault and fault.is_error else ():
        for exchange in player.log:
            late_s = exchange.began_at - fault.at
            is_live = (
                player.content.is_live and exchange.is_playlist and encoder_of(exchange.body) == "primary"
            )
            if is_live and fault.meets(exchange) and late_s > 2 * player.content.target_s:
                yield f"{exchange} hides a failure that began {late_s:.1f} s before"


def hiccups_leave_nothing_behind(run):
    """Players do not return to a playlist that has failed, nor from an encoder with other numbers."""
    fault = run.scene.fault
    for player in run.players if fault and fault.is_hiccup else ():
        for exchange in player.log:
            if _has_other_numbers(run, player, exchange) and not _may_stray(run, player, exchange):
                yield f"{exchange} is from a backup with other numbers, after {fault}"
            elif exchange.is_playlist and _has_failed_needlessly(run, exchange):
                yield f"{exchange} has status {exchange.status}, after {fault}"


def viewers_get_what_the_origin_gives(run):
    for viewer in run.viewers:
        for exchange in viewer.log:
            if _has_failed_needlessly(run, exchange):
                yield f"{exchange} ends with status {exchange.status} after {exchange.size_bytes} bytes"
            elif problem := _difference(run, viewer.content, exchange):
                yield f"{exchange} {problem}"


def players_stall_only_as_long_as_they_must(run):
    for player in run.players:
        allowed_s = _stall_s(run.scene, player) + SOON_S
        if player.stalled_s > allowed_s and not _has_strayed(run, player):
            yield f"{player.name} has no picture for {player.stalled_s:.1f} s, instead of at most {allowed_s:.1f}"


def nobody_suffers_for_other_viewers(run):
    """Whatever these report, and however slowly they read."""
    for viewer in run.viewers:
        if viewer.person.pause_s or "bs" in viewer.person.cmcd:
            continue
        needed_s = File.SIZE_BYTES / File.BYTES_S if isinstance(viewer.content, File) else 0
        for exchange in () if isinstance(viewer.content, Radio) else viewer.log:
            took_s = min(exchange.ended_at, viewer.left_at) - exchange.began_at
            cap = re.search(r"mb=(\d+)", exchange.headers.get("CMSD-Dynamic", ""))
            if _is_troubled(run, exchange):
                continue
            if took_s > needed_s + SOON_S:
                yield f"{exchange} takes {took_s:.1f} s"
            elif cap and int(cap[1]) < LADDER_KBPS[-1]:
                yield f"{exchange} has a cap of {cap[1]} kbit/s"
        if viewer in run.players and viewer.offered and len(viewer.offered) < len(LADDER_KBPS):
            yield f"{viewer.name} is offered only {sorted(viewer.offered)} kbit/s"


RULES = (
    origin_gets_only_what_is_asked_or_shared,
    probes_follow_failures,
    origin_rests_after_the_last_viewer,
    origin_sends_no_more_than_to_a_plain_cache,
    edits_keep_each_fallback,
    failures_reach_players_in_time,
    hiccups_leave_nothing_behind,
    viewers_get_what_the_origin_gives,
    players_stall_only_as_long_as_they_must,
    nobody_suffers_for_other_viewers,
)


def _media_bytes(run):
    """By path, what the origins have sent of each requested segment or file that has met no fault."""
    sent, fault = defaultdict(int), run.scene.fault
    for exchange in run.fetched:
        sent[exchange.path] += exchange.size_bytes
    asked = {one.path for one in run.requested if not one.is_playlist}
    troubled = {one.path for one in run.fetched if fault and fault.meets(one, _SETTLED_S)}
    return {path: size for path, size in sent.items() if path in asked - troubled}


def _plain_bytes(run, path):
    """What the origin would send if each node were a cache on its own, with CMCD and tokens left out of its key."""
    requests = [(viewer, one) for viewer in run.viewers for one in viewer.log if one.path == path]
    content = requests[0][0].content
    if isinstance(content, Radio):
        blocks = sum(viewer.person.stays_s + SHARED_S + SOON_S for viewer, _ in requests) / content.BLOCK_S
        return int(blocks * content.BLOCK_BYTES)
    if isinstance(content, File) and not content.has_length:  # too large to be stored (caching.md)
        return content.SIZE_BYTES * sum(1 + bool(viewer.person.pause_s) for viewer, _ in requests)
    copies = len({(viewer.person.node, one.target) for viewer, one in requests})
    if isinstance(content, File):
        return copies * content.SIZE_BYTES
    return max(copies, _copies_for_zones(run, content, path)) * len(
        content.segment("", *_bitrate_and_number(path))
    )


def _copies_for_zones(run, content, path):
    """Each zone that watches may prefetch (events.md). After a pause, one may test its link (overload.md)."""
    scene, zones = run.scene, run.scene.zones
    watching = {zones[one.person.node] for one in run.viewers_of(content.name)}
    is_late = scene.fault and any(one.path == path and _is_troubled(run, one) for one in run.fetched)
    tests_link = is_late and scene.fault.kind == "pause" and len(set(zones)) > 1
    return (len(watching) if scene.prefetches and not content.sessions else 1) + bool(tests_link)


def _targets(exchanges):
    return {one.target for one in exchanges}


def _bitrate_and_number(path):
    return map(int, re.search(r"(\d+)/(\d+)\.m4s", path).groups())


def _is_troubled(run, exchange):
    """Whether its stream has had a fault by then."""
    fault = run.scene.fault
    return bool(fault) and exchange.ended_at >= fault.at and exchange.name in ("match", "")


def _has_other_numbers(run, player, exchange):
    return bool(run.scene.backup) and player.content.is_live and encoder_of(exchange.body) == "backup"


def _may_stray(run, player, exchange):
    """Whether a node could not know that the backup has other numbers (backup-encoders.md)."""
    fault = run.scene.fault
    if exchange.is_playlist:
        return fault.meets(exchange, _NOTICED_S) and _has_strayed(run, player)
    return (fault.is_error and fault.meets(exchange, _SETTLED_S)) or _has_strayed(run, player)


def _has_strayed(run, player):
    """Whether it has got other numbers from a playlist that was new to its node."""
    first = next(
        (one for one in player.log if one.is_playlist and _has_other_numbers(run, player, one)), None
    )
    if not (first and _is_troubled(run, first) and run.scene.fault.is_error):
        return False
    known = (one for viewer in run.players if viewer.person.node == player.person.node for one in viewer.log)
    return not any(
        one.target == first.target and one.ended_at < first.began_at and encoder_of(one.body) == "primary"
        for one in known
    )


def _may_pause_origin(run, exchange):
    """Whether requests may have failed by then. Nodes then probe the origin, and may pause it (remedies.md)."""
    fault = run.scene.fault
    return bool(fault) and (fault.is_error or fault.kind == "pause") and exchange.ended_at >= fault.at


def _has_failed_needlessly(run, exchange):
    if exchange.is_good or exchange.ended_at == math.inf:
        return False
    fault = run.scene.fault
    if fault and run.scene.backup and not fault.is_hiccup and _is_troubled(run, exchange):
        return False  # the backup may lack the segments that a player knows
    # With another origin, a live segment may pause for only 4 s (caching.md).
    is_cut = fault and fault.kind == "pause" and run.scene.backup is not None and not exchange.is_playlist
    return not (fault and (fault.is_error or is_cut) and fault.meets(exchange, _SETTLED_S))


def _difference(run, content, exchange):
    if isinstance(content, Radio):
        heard_s = exchange.size_bytes / content.BLOCK_BYTES * content.BLOCK_S
        if heard_s < 1 or float(exchange.body[:16]) < exchange.began_at - SHARED_S - SOON_S:
            return f"has {heard_s:.0f} s of the programme, from second {exchange.body[:6]}"
    if not exchange.is_good:
        return ""
    if encoder_of(exchange.body) == "backup" and not (
        _is_troubled(run, exchange) or _may_pause_origin(run, exchange)
    ):
        return "is from the backup"
    if isinstance(content, File):
        whole = content.body()
    elif exchange.path.endswith(".m4s"):
        whole = content.segment(encoder_of(exchange.body), *_bitrate_and_number(exchange.path))
    else:
        return ""
    expected = whole[exchange.span.start : exchange.span.stop] if exchange.status == 206 else whole
    return "has other bytes" * (exchange.body != expected)


def _stall_s(scene, player):
    """For how long the fault may leave a player without a picture."""
    fault, channel = scene.fault, player.content
    if not fault or channel.name != "match":
        return 0
    if fault.is_hiccup:
        return fault.length_s + channel.target_s + PAUSE_S * (fault.kind == "pause")
    # One failing variant moves its whole stream, also to other numbers (backup-encoders.md).
    has_copy = fault.where == FIRST_COPY and len(channel.copies) > 1 and (channel.is_dash or not scene.backup)
    has_backup = scene.backup == 0 and (channel.is_live or fault.kind != 404)  # else no failure (remedies.md)
    return channel.target_s if has_copy or has_backup else math.inf
