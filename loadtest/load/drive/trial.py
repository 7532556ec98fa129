"""One viewer who plays before all others, so that a stream that cannot be played is explained at once."""

import asyncio
import random
import time
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

from edge.model import ConfigError
from edge.player.access import Ticket, without_secrets
from edge.player.load_policy import PLAYLIST
from edge.player.requester import RateLimit, RequestError
from edge.player.stream import START_BEHIND, InvalidStreamError, PlaybackError, first_error
from edge.player.viewer import Viewer, ViewerProfile
from loadtest.load.drive.counters import Counters
from loadtest.load.drive.run import Setting

_URLS_MAX = 32
_RATE = 1000
_RECOVERY_S, _RETRY_S = 180.0, 5.0
_POLL_S = 0.05
_START_S = 3 * PLAYLIST.first_byte_s  # for a playlist, another one and a segment
_ACCESS_HINT = "give a signed URL, or use --key-file, --tokens, --cookie or --header"
_HINTS = {
    "unreachable": "check the host and the port, and that this machine can reach them",
    "certificate": "use the name in the certificate, and name a private authority with --ca-file",
    "timeout": "check that the server runs, and that no firewall drops the packets",
    "status 401": _ACCESS_HINT,
    "status 403": _ACCESS_HINT,
    "status 404": "check the path, and that the stream is on air",
    "range ignored": "the stream has byte ranges, so the server must answer them with 206",
    "is a web page": "the server may want a log-in; use --cookie or --header",
}


class Trial(NamedTuple):
    """What the viewer has found."""

    description: str
    highest_kbps: float  # that they were offered


async def try_streams(setting: Setting, say: Callable[[str], None]) -> Trial:
    """Let one viewer play at each URL, and say what happened; raises ConfigError if none plays."""
    ticket = Ticket(setting.access, setting.index, setting.cities[0][0] if setting.cities else "")
    trials = (
        _try_stream(url + setting.path, ticket, route=setting.route) for url in setting.urls[:_URLS_MAX]
    )
    results = await asyncio.gather(*trials, return_exceptions=True)
    played = [one for one in results if isinstance(one, Trial)]
    for error in (one for one in results if isinstance(one, BaseException)):
        if not played or not isinstance(error, ConfigError):
            raise error
        say(f"warning: {error}")
    say(f"One viewer played: {played[0].description}.")
    return played[0]


async def wait_for_recovery(setting: Setting, before: Trial) -> None:
    """Wait until a viewer plays, and is offered all bitrates as before; raises ConfigError after three minutes."""
    deadline = time.monotonic() + _RECOVERY_S
    while time.monotonic() < deadline:
        with suppress(ConfigError):
            if (await try_streams(setting, lambda _: None)).highest_kbps >= before.highest_kbps:
                return
        await asyncio.sleep(_RETRY_S)
    problem = f"the server does not offer all bitrates again {_RECOVERY_S:.0f} s after the last run"
    raise ConfigError("--find-capacity", problem, "see its log, and try the number above with --viewers")


async def _try_stream(url: str, ticket: Ticket, *, route: bool) -> Trial:
    """Play until a new segment of a live stream has come; raises ConfigError with the reason if that fails."""
    now = time.monotonic()
    counters = Counters(now)
    viewer = Viewer(
        ViewerProfile((url,), ticket, route, is_patient=False),
        counters,
        RateLimit(_RATE, counters),
        random.Random(),
        now,
    )
    try:
        async with asyncio.TaskGroup() as group:
            playing = group.create_task(viewer.try_out())
            await _wait_until_played(viewer, counters)
            playing.cancel()
    except* PlaybackError as errors:
        raise _explain(first_error(errors), url, has_opened=viewer.stream is not None) from None
    return _describe(viewer, counters)


async def _wait_until_played(viewer: Viewer, counters: Counters) -> None:
    """A live stream must play on beyond the media that it had at the start."""
    deadline = time.monotonic() + _START_S
    while viewer.playback is None or viewer.playback.began is None:
        if time.monotonic() > deadline:
            raise InvalidStreamError(f"it has no segments to play within {_START_S:.0f} s")
        await asyncio.sleep(_POLL_S)
    assert viewer.stream
    target_s, playback = viewer.tracks[0].target_s, viewer.playback
    await asyncio.sleep(min(target_s / 2, 1.0))
    received_s, deadline = counters.counts["media_s"], time.monotonic() + (START_BEHIND + 1) * target_s
    while viewer.stream.is_live and counters.counts["media_s"] <= received_s:
        if time.monotonic() > deadline and playback.is_stalled(time.monotonic()):
            raise InvalidStreamError(
                "it is live, but no new segment came: the encoder has stopped, or reuses sequence numbers"
            )
        await asyncio.sleep(_POLL_S)


def _explain(error: BaseException, url: str, *, has_opened: bool) -> ConfigError:
    if not isinstance(error, RequestError):
        problem = error.detail if isinstance(error, InvalidStreamError) else str(error)
        hint = "give the URL of an HLS playlist or an MPD that plays in a player"
        return ConfigError(without_secrets(url), f"one viewer could not play it: {problem}", hint)
    asked = without_secrets(error.request.resource.url)
    what = f"{error.request.kind} {asked}: " if asked != without_secrets(url) else ""
    detail = f" ({''.join(filter(str.isprintable, error.detail))})" if error.detail else ""
    hint = _HINTS.get(error.problem, "see the server's log")
    if hint is _ACCESS_HINT and has_opened:
        hint = "the first request was allowed; if each needs the token in its query, add --keep-query"
    return ConfigError(
        without_secrets(url), f"one viewer could not play it: {what}{error.problem}{detail}", hint
    )


def _describe(viewer: Viewer, counters: Counters) -> Trial:
    assert viewer.stream
    stream, track = viewer.stream, viewer.tracks[0]
    rates = [one.kbps for one in stream.presentation.pathways[stream.presentation.first].variants]
    parts = [
        f"{'live' if stream.is_live else 'recorded'} {stream.protocol}",
        f"segments of {track.target_s:.3g} s",
    ]
    if counters.counts["parts"]:
        parts.append("low latency")
    if rates[-1]:
        parts.append(
            f"{len(rates)} bitrates up to {rates[-1]:,.0f} kb/s" if rates[1:] else f"{rates[0]:,.0f} kb/s"
        )
    if stream.presentation.steering_url:
        parts.append("content steering")
    startup_s = counters.startup.percentile_ms(50) / 1000
    return Trial(f"{', '.join(parts)}; first picture after {startup_s:.2f} s", rates[-1])
