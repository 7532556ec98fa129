"""How bitrate caps reach players.

| players | get |
| --- | --- |
| with a new session | a multivariant playlist without the higher renditions, if the cap is of that kind |
| that read CMSD (CTA-5006) | the cap as the key `mb`, and afterwards a value that limits nothing |
| of live streams | paced segments (`edge.public.overload.pacing`) |
| of a rendition that is withdrawn | 404 for its media playlist. Some never return to it, so no cap does this. |

A cap applies to all viewers of the zone, or only to those of a place (one provider in one zone). A rendition is
withdrawn while the link to the origin is too thin for it. A hint is the CMSD header that tells a player its cap.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass

from edge.decide.overload.caps import Caps
from edge.http.keys import Kind, without_directives
from edge.http.request import Client, Request
from edge.http.response import Lease, Response, StoredResponse, count, text_response
from edge.playlists.parse import PLAYLISTS
from edge.public.overload.ladders import VariantIndex
from edge.public.overload.pacing import Pacer
from edge.state.places import ZoneIsp

CMSD = "CMSD-Dynamic"
UNLIMITED_KBPS = 1_000_000  # ends a cap. A field without `mb` would do for Shaka Player, but not for dash.js.
RELEASE_S = 3600.0  # for which responses say that a cap has ended; a player may have been paused meanwhile
_REFUSAL = "this bitrate is not available at the moment; a lower one is\n"


@dataclass(eq=False, repr=False)
class CapEnforcer:
    """Applies bitrate caps to viewers' requests."""

    name: str  # of this node
    caps: Caps  # the current ones
    ladders: VariantIndex  # the bitrates of the renditions
    # Finds a viewer's place. A worker needs none, because its responses are for all places.
    place_of: Callable[[Request], ZoneIsp] = lambda _: ("", "")

    def __post_init__(self) -> None:
        self._pacer = Pacer(self.ladders)
        self._release_until = -math.inf  # until this monotonic time, responses say that the cap has ended
        self.refused = 0  # requests for media playlists

    def is_withheld(self, request: Request) -> bool:
        """Whether a request is for the media playlist of a rendition that is withdrawn, or of a higher one."""
        withdrawn = self.caps.withdrawn
        return bool(withdrawn) and self.ladders.is_withheld(without_directives(request.key.target), withdrawn)

    def learn(self, target: str, playlist: StoredResponse) -> None:
        """Note the segments of a playlist that viewers get from another process."""
        if self.caps.zone_kbps is not None:
            self._pacer.learn(without_directives(target), playlist)

    def refuse_withdrawn(self, request: Request) -> Response | None:
        """A 404 if `is_withheld`."""
        if not self.is_withheld(request):
            return None
        response = text_response(404, _REFUSAL)
        response.lease = Lease()
        count(response, self._count_refused)
        return response

    def listed_kbps(self, request: Request) -> int | None:
        """The highest bitrate that a new session learns of, kbit/s; None if it learns of all."""
        return self._below_withdrawn(request, self.caps.listed_kbps_at(self.place_of(request)))

    def _below_withdrawn(self, request: Request, cap_kbps: int | None) -> int | None:
        """A cap, lowered to below the withdrawn renditions of the stream whose playlist is requested."""
        withdrawn = self.caps.withdrawn
        target = without_directives(request.key.target)
        limit_kbps = self.ladders.limit_kbps(target, withdrawn) if withdrawn else None
        return min((kbps for kbps in (cap_kbps, limit_kbps) if kbps is not None), default=None)

    def apply(self, request: Request, response: Response) -> None:
        """Tell the player its cap, or that it has ended, and pace a segment. This runs for every hit."""
        caps = self.caps
        stored = response.stored
        cap_kbps = caps.zone_kbps
        has_caps = cap_kbps is not None or caps.has_place_caps or caps.withdrawn
        # Nothing is to do if the response is no cached object, or if there is no cap and no end of one to announce.
        if stored is None or (not has_caps and request.received_at >= self._release_until):
            return
        # A cache in front stores the response for viewers of all providers.
        is_shared = request.client is Client.FRONT
        if caps.has_place_caps and not is_shared:
            cap_kbps = caps.kbps_at(self.place_of(request))
        if stored.format in PLAYLISTS:
            cap_kbps = self._below_withdrawn(request, cap_kbps)
            if cap_kbps is not None:
                is_reloaded = self._pacer.learn(without_directives(request.key.target), stored)
                # Behind a cache in front, only playlists have hints. Without a reload, the cap would never end.
                if is_shared and not is_reloaded:
                    cap_kbps = None
            self._add_hint(request, response, cap_kbps)
            return
        if cap_kbps is not None and response.status in (200, 206) and request.key.kind is not Kind.INIT:
            response.pace = self._pacer.pace(request.key.target, stored, cap_kbps)
        # A hint on a stored segment would outlast the cap. While renditions are withdrawn, it could contradict the
        # hint on the playlist, because a segment does not tell its stream.
        if not (is_shared or caps.withdrawn):
            self._add_hint(request, response, cap_kbps)

    def _add_hint(self, request: Request, response: Response, cap_kbps: int | None) -> None:
        """Send the cap as `mb`. Players keep the last value, so after a cap they get a very high one."""
        if cap_kbps is not None:
            response.headers[CMSD] = f'"{self.name}";mb={cap_kbps}'
            self._release_until = request.received_at + RELEASE_S
        elif request.received_at < self._release_until:
            response.headers.setdefault(CMSD, f'"{self.name}";mb={UNLIMITED_KBPS}')

    def _count_refused(self, number: int) -> None:
        self.refused += number
