"""What the phases `admit` and `edit` tell each other. Neither message has the playlist.

With nginx the main process admits, because it knows the cluster, and the worker that has the playlist edits it.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import NamedTuple

from edge.http.request import Request
from edge.http.response import Lease, Response
from edge.playlists.parse import Format
from edge.playlists.steered_hls import SteeringInfo
from edge.public.overload.ladders import Ladder

BEGIN_SESSIONS = (Format.MULTIVARIANT, Format.MPD)


class SessionStart(NamedTuple):
    """What admission needs to know of a multivariant playlist or an MPD."""

    format: Format
    ladder: Ladder | None  # of a multivariant playlist
    is_markable: bool  # at `/v1/route/<path>`: it can lead its player to paths with marks
    is_steerable: bool
    range_kbps: tuple[int, int] | None  # of its lowest and its highest rendition, with audio
    can_move: bool  # at a zone address: content steering can be added for certain
    is_shared: bool  # other viewers get the same one from the cache
    is_reloaded: bool  # by its player, as a live MPD is


class SteeringPlan(NamedTuple):
    """The content steering for one playlist."""

    info: SteeringInfo
    path: str  # of the playlist, as viewers request it
    reload_uris: tuple[str, ...]  # for an MPD
    reason: str  # for the order of the nodes


@dataclass(slots=True)
class Admission:
    """How the playlist of an admitted viewer is to be edited."""

    lease: Lease | None = None
    node: str = ""  # that a viewer at `/v1/route/<path>` is to stay with, unless they are steered
    listed_kbps: int | None = None  # higher renditions are removed
    steering: SteeringPlan | None = None
    is_personal: bool = False  # the next viewer may belong to another CDN, so nginx must not store an MPD


Admit = Callable[[Request, SessionStart], Awaitable[Admission | Response]]  # see `Sessions.admit`
