"""The gate: whether a request gets its object. Each request passes it once, in the process that has parsed it.

It knows a few facts about its node. What depends on the cluster is a `Question` for the main process, which
`PublicServer.ask` answers. No request of a running live session at a healthy node leads to one.

The gate also sets priorities. Running sessions never wait here. New ones begin at the rate that these leave time for.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import TYPE_CHECKING

from msgspec import Struct

from edge.cache.base import NodeCache
from edge.cache.segment_names import PATTERNS_MAX
from edge.http.keys import CacheKey, Kind, without_directives
from edge.http.marks import ROUTE_PATH
from edge.http.request import QUESTION_PREFIX, READ_METHODS, READY_PATH, STEERING_PREFIX, Client, Request
from edge.http.response import Response, text_response
from edge.public.authorization import Authorizer
from edge.public.delivery import set_cors
from edge.public.overload.caps import CapEnforcer
from edge.public.routing.shards import is_reload
from edge.public.routing.sticky import keeps_viewers
from edge.public.viewers.echo import ECHO_PATH
from edge.state.bounded import BoundedDict
from edge.state.overload.session_queue import SessionQueue
from edge.state.view import ClusterView

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.accepted import AcceptedToken

_ENDPOINTS = frozenset({ROUTE_PATH, READY_PATH, ECHO_PATH})


class Outcome(Enum):
    """What becomes of a request."""

    SERVE = auto()
    """It gets its object."""
    REFUSE = auto()
    """It gets `Decision.refusal`."""
    ASK = auto()
    """It gets the main process's response to `Decision.questions`. If there is none, one of the above applies."""


class Question(Enum):
    """What only the main process knows."""

    ENDPOINT = auto()
    """The response to `/v1/…`, or to another method than GET and HEAD."""
    MEDIA_NODE = auto()
    """Which node serves this viewer's media at `/v1/route/<path>`."""
    DRAIN = auto()
    """Whether another node can take a viewer of this draining one."""
    ELSEWHERE = auto()
    """Where a session can begin that this node has no time for."""
    ACCESS = auto()
    """Whether the viewer's token is still valid, because a worker may have missed its revocation."""
    SHED = auto()
    """Whether monsoon mode rules the request out, or its rendition is withdrawn."""


class Decision(Struct, frozen=True, gc=False):
    """The result of the gate."""

    outcome: Outcome
    token: AcceptedToken | None = None  # None: the path needs none, or the request is refused
    refusal: Response | None = None
    questions: tuple[Question, ...] = ()  # the first one that has a response counts
    wait_s: float = 0.0  # before it goes on, because others come first


class GateSnapshot(Struct, frozen=True, gc=False):
    """The condition of a node."""

    is_draining: bool = False
    is_degraded: bool = False  # monsoon mode refuses some requests
    refuses_media: bool = False  # these may be for segments
    may_be_outdated: bool = False  # this process may lack a purge or a revocation


class PlaylistRole(Struct, frozen=True, gc=False):
    """What the name of a playlist does not tell."""

    begins_session: bool  # it is a multivariant playlist or an MPD
    is_live: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Gate:
    """The gate of one process. Without one of the optional parts, its feature is off."""

    cache: NodeCache
    view: Callable[[], ClusterView]
    has_zone_address: bool
    authorizer: Authorizer | None
    enforcer: CapEnforcer | None
    is_watching: Callable[[Request], bool]  # whether the viewer has a session on this node
    sessions: SessionQueue
    _roles: BoundedDict[str, PlaylistRole] = field(default_factory=lambda: BoundedDict(PATTERNS_MAX))

    def decide(self, request: Request, snapshot: GateSnapshot) -> Decision:
        """Take a request through the phases `route`, `authorize` and `shed`."""
        questions: tuple[Question, ...] = ()

        # Phase `route`
        if _is_for_endpoint(request):
            return _without_object(request, Question.ENDPOINT)
        if self._is_routed_media(request):
            view = self.view()
            if request.shard is not None or not (request.marks and request.marks.node == view.self_name):
                return _without_object(request, Question.MEDIA_NODE)
            if snapshot.is_draining or not ((node := view.me) and keeps_viewers(node)):
                questions += (Question.MEDIA_NODE,)
        elif snapshot.is_draining and not request.is_routed:
            questions += (Question.DRAIN,)
        if not request.is_published:
            return _without_object(request, *questions)
        is_for_viewer = request.client is not Client.PEER
        is_new = is_for_viewer and self._begins_session(request)
        if is_new and self.sessions.turns_away(request.received_at):
            return _without_object(request, Question.ELSEWHERE)

        # Phase `authorize`
        token = self.authorizer.authorize(request) if self.authorizer and is_for_viewer else None
        if isinstance(token, Response):
            return _refused(request, token, questions)
        if snapshot.may_be_outdated:
            questions += (Question.ACCESS,)

        # Phase `shed`
        if is_for_viewer and self._may_be_shed(request, snapshot):
            questions += (Question.SHED,)
        # Only now, so that invalid tokens take no turns.
        wait_s = self.sessions.enter(request.received_at) if is_new else 0.0
        return Decision(Outcome.ASK if questions else Outcome.SERVE, token, None, questions, wait_s)

    def learn(self, key: CacheKey, role: PlaylistRole) -> None:
        """Note what a playlist has turned out to be."""
        self._roles.put(without_directives(key.target), role)

    def _is_routed_media(self, request: Request) -> bool:
        """Whether the object has to come from the viewer's own node. Any node of a zone address will do."""
        if not request.is_routed or request.key.kind is Kind.PLAYLIST:
            return False
        return not self.has_zone_address or bool(request.marks and request.marks.node)

    def _begins_session(self, request: Request) -> bool:
        """A viewer who comes from a lost node is unknown here, but has a mark or asks for a media playlist."""
        key = request.key
        if key.kind is not Kind.PLAYLIST or request.method != "GET" or is_reload(request):
            return False
        if request.marks and (request.marks.node or request.marks.token):
            return False
        role = self._roles.get(without_directives(key.target))
        is_rendition = not role.begins_session if role else self.cache.streams.name_of(key.path) != key.path
        return not (is_rendition or self.is_watching(request))

    def _may_be_shed(self, request: Request, snapshot: GateSnapshot) -> bool:
        if self.enforcer and self.enforcer.is_withheld(request):
            return True
        is_affected = snapshot.is_degraded if request.key.kind is Kind.PLAYLIST else snapshot.refuses_media
        return is_affected and not self._continues_live_session(request)

    def _continues_live_session(self, request: Request) -> bool:
        key = request.key
        if key.kind is not Kind.PLAYLIST:
            return self.cache.live.is_running(key.path) and not self.cache.live.is_recording(key.target)
        role = self._roles.get(without_directives(key.target))
        return role is not None and role.is_live and self.is_watching(request)


def _is_for_endpoint(request: Request) -> bool:
    path = request.raw_path
    if request.method not in READ_METHODS or path in _ENDPOINTS or path.startswith(STEERING_PREFIX):
        return True
    return request.client is Client.PEER and path.startswith(QUESTION_PREFIX)


def _without_object(request: Request, *questions: Question) -> Decision:
    """No token was checked, so the request must get no object, whatever the main process says."""
    return _refused(request, text_response(404, "the service has no such path\n"), questions)


def _refused(request: Request, refusal: Response, questions: tuple[Question, ...]) -> Decision:
    set_cors(request, refusal)
    return Decision(Outcome.ASK if questions else Outcome.REFUSE, None, refusal, questions)
