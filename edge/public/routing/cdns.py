"""Sends viewers to other CDNs: builds their URLs, with the path that viewers use and a token that the CDN accepts.

Inside the cluster, a path may begin with the scope of its service, and may have marks: segments that name the viewer's
node or carry their token. Other CDNs know neither, so both are removed. A shard is a group of viewers that content
steering moves together, and a pathway is a source that steering offers to players.
"""

import math
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import TYPE_CHECKING, NamedTuple

from edge.config import TOKEN_FIELD
from edge.config.cdns import Cdn
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.decide.routing.cdns import CdnQuery, CdnSelector, Membership, Need
from edge.http.keys import BadTargetError, normal_path
from edge.http.marks import split_marks
from edge.http.request import Request
from edge.http.wrapped_tokens import unwrap, without_session, without_token_fields
from edge.net.text import printable
from edge.playlists.steered_hls import Pathway
from edge.public.routing.steering_reports import PATHWAY_PREFIX, parse_report
from edge.public.viewers.restrictions import PlaceGuard
from edge.state.networks import client_network
from edge.state.view import ClusterView

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.routing.cdn_tokens import CdnSigner
    from edge.public.signing.guard import TokenGuard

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

    @property
    def headers(self) -> dict[str, str]:
        """Those of a redirect."""
        return {
            "Location": self.url,
            "Edge-Route": printable(f"{self.cdn}; {self.reason}"),
            "Cache-Control": "no-store",
        }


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
    guard: TokenGuard | None  # checks viewers' tokens; None: no path needs one
    _: KW_ONLY
    places: PlaceGuard  # checks viewers' countries and networks
    wall: Callable[[], float] = time.time  # seconds since 1970

    def __post_init__(self) -> None:
        self._started_at = time.monotonic()
        self._cluster = _Cluster(None, Membership(), 0)

    def find(self, need: Need, request: Request, target: str = "") -> CdnAnswer | None:
        """The CDN for a new session, which is counted there; None if there is none for it.

        Args:
            need: why the viewer does not use a node.
            request: of the viewer.
            target: raw path inside the cluster, and query, as nodes get them; empty: those of the request.
        """
        if not self.selector.states:
            return None
        path, _, query = target.partition("?") if target else (request.path_at_nodes, "", request.query)
        try:
            marks = split_marks(path)
            path = normal_path(marks.path if marks else path)
        except BadTargetError:
            return None
        if marks and marks.token:  # the path has lost its marks, so their token moves into the query
            query = f"{_TOKEN.sub('', query)}&{TOKEN_FIELD}={marks.token.jwt}"
        service = self.protection().table.of_path(path)
        allowed_until: dict[str, float] = {}  # by name of the CDN

        def may_use(cdn: Cdn) -> bool:
            # The time is kept, because the token for the chosen CDN must not be valid for longer.
            allowed_until[cdn.name] = self._allowed_until(cdn, request, path, query)
            return allowed_until[cdn.name] > self.wall()

        asked = CdnQuery(request.viewer, service.name if service else "", may_use)
        cdn = self.selector.choose(need, asked, self._current_cluster().membership, time.monotonic())
        if cdn is None:
            return None
        path = path.removeprefix(service.scope) if service else path
        query = _query_for(cdn, self.protection().table, query)
        return CdnAnswer(cdn.name, self._url(cdn, path, query, allowed_until[cdn.name]), REASONS[need])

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
        if not table.publishes(path) or (self.guard and not self.guard.allows(request, path, query, cdn)):
            return 0.0
        if self.protection().withholds(path, cdn) or not self.places.allows_at_cdn(request, path, cdn):
            return 0.0
        if cdn.name not in self.signers():  # it gets no token from this node, so there is no expiry to limit
            return math.inf
        # The CDN's token will allow the whole folder, so the viewer must be allowed all of it.
        folder = path[: path.rfind("/") + 1]
        if _AMBIGUOUS.search(folder) or not table.publishes(folder):
            return 0.0
        return self.guard.folder_allowed_until(request, folder, cdn) if self.guard else math.inf

    def _url(self, cdn: Cdn, path: str, query: str, allowed_until: float) -> str:
        """The URL at a CDN, without the fields that only nodes read. A signed one loses the viewer's token."""
        url = cdn.url.rstrip("/") + path
        query = _OWN_FIELDS.sub("", query)
        if signer := self.signers().get(cdn.name):
            return signer.url(url, _TOKEN.sub("", query).lstrip("&"), self.wall(), allowed_until)
        query = query.lstrip("&")
        return f"{url}?{query}" if query else url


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
