"""Sends viewers to other CDNs: builds their URLs, with the path that viewers use and a token that the CDN accepts.

Inside the cluster, a path may begin with the scope of its service, and may have marks: segments that name the viewer's
node or carry their token. Other CDNs know neither, so both are removed. A shard is a group of viewers that content
steering moves together, and a pathway is a source that steering offers to players.

The main process chooses the CDN. Workers give its choice to viewers with the same traits, each with their own URL.
"""

import math
import re
import time
from collections.abc import Callable, Hashable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, NamedTuple

from edge.config import TOKEN_FIELD
from edge.config.cdns import Cdn
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.decide.routing.cdns import CdnQuery, CdnSelector, Membership, Need
from edge.http.explain import EXPLAIN
from edge.http.keys import BadTargetError, normal_path
from edge.http.marks import split_marks
from edge.http.request import Request
from edge.http.response import Lease, Response, text_response
from edge.http.services import ServiceIndex
from edge.http.wrapped_tokens import unwrap, without_session, without_token_fields
from edge.net.text import printable
from edge.playlists.steered_hls import Pathway
from edge.public.authorization import Authorizer
from edge.public.routing.route_query import BadRouteRequestError, redirect_target
from edge.public.routing.steering_reports import PATHWAY_PREFIX, parse_report
from edge.state.networks import client_network
from edge.state.view import ClusterView

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.routing.cdn_tokens import CdnSigner

REASONS = {
    Need.SHARE: "this CDN gets a fixed share of the viewers",
    Need.OVERFLOW: "no node has capacity",
    Need.FAILOVER: "no node takes viewers",
}
_OWN_FIELDS = re.compile(r"(?:^|&)edge-(?:moved|shard|vars)=[^&]*")
_AMBIGUOUS = re.compile("%2F|%25|//|;")  # with these, the CDN may take a folder for another one
_TOKEN = re.compile(rf"(?:^|&){TOKEN_FIELD}=([^&]*)")


class CdnAnswer(NamedTuple):
    """The other CDN that a viewer gets."""

    cdn: str  # its name
    url: str  # of the object there
    reason: str

    def redirect(self) -> Response:
        """The response that sends the viewer there."""
        reason = printable(f"{self.cdn}; {self.reason}")
        response = text_response(302, "", {"Location": self.url, "Edge-Route": reason})
        response.lease = Lease(cdn=self.cdn, cdn_traits=())  # nobody follows it without `limit_lease`
        return response


class CdnOptions(NamedTuple):
    """What other CDNs could do for one request."""

    path: str  # as they know it
    query: str
    service: str
    allowed: dict[str, tuple[Cdn, float]]  # those that the viewer may use, by name, and until which Unix time
    counted_at: tuple[str, ...]  # the CDNs whose bound has the viewer already
    share: tuple[str, ...]  # the CDN whose share includes the viewer, if there is one

    @property
    def traits(self) -> Hashable:
        """Equal for viewers who get the same CDN, or none."""
        return tuple(self.allowed), self.counted_at, self.share


class _Cluster(NamedTuple):
    """What choices of a CDN depend on."""

    view: ClusterView | None
    membership: Membership
    viewers: int


@dataclass(eq=False, repr=False)
class CdnRedirects:
    """Finds other CDNs for viewers."""

    selector: CdnSelector  # chooses between them
    view: Callable[[], ClusterView]  # the current state of the cluster
    protection: Callable[[], Protection]  # the current services, and which of their paths are guarded
    signers: Callable[[], Mapping[str, CdnSigner]]  # of the CDNs whose URLs are signed, by name
    authorizer: Authorizer | None  # checks viewers' tokens and places; None: all may get everything
    _: KW_ONLY
    services: ServiceIndex
    wall: Callable[[], float]  # seconds since 1970

    def __post_init__(self) -> None:
        self._started_at = time.monotonic()
        self._cluster = _Cluster(None, Membership(), 0)
        # Of the latest decision: its request, the options before it, and the counters that it has added to.
        self._request: Request | None = None
        self._options: CdnOptions | None = None
        self._counters: list[Callable[[int], None]] = []

    def options(self, request: Request) -> CdnOptions | None:
        """None if there is no other CDN, or the request names no object."""
        if not self.selector.states:
            return None
        try:
            path, _, query = redirect_target(request, self.services, is_moved=False).partition("?")
            marks = split_marks(path)
            path = normal_path(marks.path if marks else path)
        except BadTargetError, BadRouteRequestError:
            return None
        if marks and marks.token:  # the path has lost its marks, so their token moves into the query
            query = f"{_TOKEN.sub('', query)}&{TOKEN_FIELD}={marks.token.jwt}"
        service = self.protection().table.of_path(path)
        asked = CdnQuery(request.viewer, service.name if service else "")
        states = [state for state in self.selector.states if state.cdn.serves(asked.service)]
        until = [(state.cdn, self._allowed_until(state.cdn, request, path, query)) for state in states]
        # `edge doctor` examines the cluster, if that has room.
        shares = [] if EXPLAIN in request.headers else self.selector.with_share(asked)
        return CdnOptions(
            path.removeprefix(service.scope) if service else path,
            query,
            asked.service,
            {cdn.name: (cdn, until_s) for cdn, until_s in until if until_s > self.wall()},
            tuple(state.cdn.name for state in states if state.counts(request.viewer, time.monotonic())),
            tuple(state.cdn.name for state in shares),
        )

    def find(self, need: Need, request: Request) -> CdnAnswer | None:
        """The CDN for a new session, which is counted there; None if there is none for it."""
        if request is not self._request:
            self._request = request
            self._options = self.options(request)
            self._counters = []
        if (options := self._options) is None or (need is Need.SHARE and not options.share):
            return None
        allowed = options.allowed
        asked = CdnQuery(request.viewer, options.service, lambda cdn: cdn.name in allowed, self._count)
        cdn = self.selector.choose(need, asked, self._current_cluster().membership, time.monotonic())
        return CdnAnswer(cdn.name, self.url(cdn.name, options), REASONS[need]) if cdn else None

    def limit_lease(self, request: Request, lease: Lease | None) -> None:
        """End the decision about a request. If it has considered CDNs, only viewers with its traits may follow."""
        if not (lease and request.relay and request is self._request and (options := self._options)):
            return
        lease.cdn_traits = options.traits
        lease.counters += tuple(self._counters)
        if lease.cdn and lease.cdn not in options.counted_at:
            node = self._current_cluster().membership
            reservation = self.selector.by_name[lease.cdn].reserve(lease.viewers_max, node, time.monotonic())
            lease.viewers_max = reservation.viewers
            lease.counters += (reservation.use,)

    def url(self, name: str, options: CdnOptions) -> str:
        """The URL at an allowed CDN, without the fields that only nodes read. A signed one loses the viewer's token."""
        cdn, allowed_until = options.allowed[name]
        url = cdn.url.rstrip("/") + options.path
        query = _OWN_FIELDS.sub("", _query_for(cdn, self.protection().table, options.query))
        if signer := self.signers().get(cdn.name):
            return signer.url(url, _TOKEN.sub("", query).lstrip("&"), self.wall(), allowed_until)
        query = query.lstrip("&")
        return f"{url}?{query}" if query else url

    def fallbacks(self, shard: str, path: str = "") -> tuple[Pathway, ...]:
        """The CDNs that players of a shard may use when their nodes fail.

        With a raw `path`, only those that serve its service, and from which it is not withheld.
        """
        if not self.selector.states:
            return ()
        _, membership, viewers = self._current_cluster()
        cdns = self.selector.fallbacks(shard, viewers, membership, time.monotonic())
        service = self.protection().table.of_path(path) if path else None
        service_name = service.name if service else ""
        scope = service.scope if service else ""
        return tuple(
            Pathway(f"{PATHWAY_PREFIX}{cdn.name}", cdn.url.rstrip("/"), scope)
            for cdn in cdns
            if not path or (cdn.serves(service_name) and not self.protection().withholds(path, cdn))
        )

    def on_steering_request(self, request: Request) -> None:
        """Count the throughput that a player reports when it asks for a steering manifest."""
        if not self.selector.states or (report := parse_report(request)) is None:
            return
        for state in self.selector.states:
            if report.pathway == PATHWAY_PREFIX + state.cdn.name:
                address = client_network(request.address)
                state.reports.add(report.player, address, report.kbps, time.monotonic())

    def _count(self, counter: Callable[[int], None]) -> None:
        counter(1)
        self._counters.append(counter)

    def _current_cluster(self) -> _Cluster:
        """What choices depend on, computed once for each view."""
        view = self.view()
        if view is not self._cluster.view:
            viewers = sum(node.viewers for node in view.nodes)
            self._cluster = _Cluster(view, Membership.of(view, time.monotonic() - self._started_at), viewers)
        return self._cluster

    def _allowed_until(self, cdn: Cdn, request: Request, path: str, query: str) -> float:
        """Until when a viewer may use a CDN for a normal path inside the cluster, seconds since 1970; 0: not at all."""
        table = self.protection().table
        guard = self.authorizer.tokens if self.authorizer else None
        if not table.publishes(path) or (guard and not guard.allows(request, path, query, cdn)):
            return 0.0
        is_excluded = self.authorizer and not self.authorizer.places.allows_at_cdn(request, path, cdn)
        if is_excluded or self.protection().withholds(path, cdn):
            return 0.0
        if cdn.name not in self.signers():  # it gets no token from this node, so there is no expiry to limit
            return math.inf
        # The CDN's token will allow the whole folder, so the viewer must be allowed all of it.
        folder = path[: path.rfind("/") + 1]
        if _AMBIGUOUS.search(folder) or not table.publishes(folder):
            return 0.0
        return guard.folder_allowed_until(request, folder, cdn) if guard else math.inf


def _query_for(cdn: Cdn, table: ServiceTable, query: str) -> str:
    """The query to send to a CDN.

    A CDN without signing of its own gets the viewer's token in the form in which the login service has issued it. For
    any other CDN, the token fields of its services are removed.
    """
    if cdn.signing == "none":
        return _TOKEN.sub(_original_token, query)
    for service in table.services:
        if cdn.serves(service.name):
            query = without_token_fields(service, query)
    return query


def _original_token(field: re.Match[str]) -> str:
    """The query fields that a node has wrapped into a token field; that field itself if it wraps none."""
    _, fields = unwrap(without_session(field[1]))
    return f"&{fields}" if fields else field[0]
