"""Sessions: which new ones this node admits, which start on another node, and which bitrates viewers may play.

A session starts with a multivariant playlist or an MPD, which nginx never serves from its cache. A full node redirects
the viewer to a node with capacity, and refuses only if there is none. Requests for media playlists and segments belong
to sessions that were admitted already; they are never refused for lack of capacity.
"""

import random
import time
from collections.abc import Callable

from aiohttp import web
from msgspec.structs import replace

from edge.cache.http import viewer_of
from edge.cache.keys import object_target, without_directives
from edge.cache.lifetime import Kind, kind_of
from edge.cache.objects import CacheResponse
from edge.cache.playlists.live_windows import Content
from edge.cache.playlists.multivariant import allowed_uris, is_multivariant, parse_variants, remove_variants
from edge.cache.respond import CORS, text_response
from edge.config import AdmissionConfig
from edge.decide.admission import (
    Priority,
    Session,
    admits,
    load_limit,
    node_has_capacity,
    others_with_capacity,
    retry_after_s,
    with_capacity,
)
from edge.decide.cdns import Need
from edge.decide.routing import RouteAnswer, RouteQuery, Router
from edge.net.text import printable
from edge.public.cdns import CdnAnswer, CdnRedirects
from edge.public.load_shedding import LoadShedder
from edge.public.quality import ViewerPlace
from edge.public.redirects import FindCdn, mark_as_moved
from edge.state.traffic import Traffic
from edge.state.view import ClusterView

REFUSALS = {
    "full": "no node has capacity for another viewer; please try again later",
    "capped": "this bitrate is not available at the moment; a lower one is",
}
PLAYLISTS = (".m3u8", ".mpd")
_PRIORITIES = {Content.LIVE: Priority.LIVE, Content.DVR: Priority.DVR, Content.VOD: Priority.VOD}
_NO_STORE = {"Cache-Control": "no-store"}
# Headers that do not fit a changed playlist.
_REPLACED = frozenset({"etag", "last-modified", "accept-ranges", "cache-control"})
HLS = "application/vnd.apple.mpegurl"


class Sessions:
    """Admission of sessions and the bitrate cap on one node.

    Args:
        config: limits.
        rng: spreads the retries of refused viewers over time.
    """

    def __init__(
        self,
        config: AdmissionConfig,
        rng: random.Random,
        *,
        load_shedder: LoadShedder,
        traffic: Traffic,
        router: Router,
        content: Callable[[str], Content],  # live, DVR or VOD, by raw path
        place_of: Callable[[web.BaseRequest], ViewerPlace],
        cap_kbps: Callable[[ViewerPlace], int | None],  # cap by playback quality
        cdns: CdnRedirects,
    ) -> None:
        self._load_shedder = load_shedder
        self._traffic = traffic
        self._router = router
        self._content = content
        self._place_of = place_of
        self._cap_kbps = cap_kbps
        self._cdns = cdns
        self._config = config
        self._rng = rng
        # Routers among the nodes below a load limit; the key says whether this node is one of them, and the limit.
        self._routers: dict[tuple[bool, float], Router] = {}
        self.ladders = load_shedder.ladders
        self.refused = dict.fromkeys(REFUSALS, 0)
        self.redirected = 0  # new sessions that this full node sent to another one
        self.filtered = 0  # multivariant playlists served without some bitrates

    def refusal(self, request: web.BaseRequest, path: str) -> web.Response | None:
        """A 404 response if `path` is the media playlist of a bitrate above the viewer's cap."""
        if not path.endswith(PLAYLISTS):
            return None
        step = self.ladders.bitrate(_playlist_target(request, path))
        if step is None or step.lowest:
            return None
        cap_kbps = self.cap_kbps(request)
        if cap_kbps is None or step.kbps <= cap_kbps:
            return None
        self.refused["capped"] += 1
        headers = {**CORS, **_NO_STORE, "X-Accel-Expires": "0"}  # nginx must not store it
        return web.Response(status=404, text=f"{REFUSALS['capped']}\n", headers=headers)

    def personalize(self, request: web.BaseRequest, path: str, found: CacheResponse) -> CacheResponse:
        """The response for this viewer: a redirect or refusal if it starts a session that this node does not admit.

        A multivariant playlist loses the bitrates above the cap. A 304 starts a session too: the player has the
        playlist from an earlier one.
        """
        target = _playlist_target(request, path)
        body = found.stored.body if found.status == 304 and found.stored else found.body
        if found.status in (200, 304) and is_multivariant(body):
            self.ladders.learn(target, body)
            return self._redirect_or_refuse(request, path) or self._without_capped(request, found, body)
        if path.endswith(".mpd") and found.status in (200, 304):
            return self._redirect_or_refuse(request, path) or found
        return found

    def cap_kbps(self, request: web.BaseRequest) -> int | None:
        """The highest bitrate that a viewer may play, kbit/s; None without a cap."""
        caps = (self._cap_kbps(self._place_of(request)), self._load_shedder.policy.cap_kbps)
        return min((cap for cap in caps if cap is not None), default=None)

    def admit(
        self, query: RouteQuery, chosen: RouteAnswer, find_cdn: FindCdn = lambda _: None
    ) -> RouteAnswer | CdnAnswer | CacheResponse:
        """Where a new session starts: at `chosen`, at another node if that is full, or at another CDN; else a 503.

        A query that names the viewer's previous node does not start a session.
        """
        if not query.new or query.previous:
            return chosen
        if shared := find_cdn(Need.SHARE):
            return shared
        if not self._config.enabled:
            return chosen
        selector = self._cdns.selector
        limit = load_limit(self._priority(query.path), self._config.safe_load)
        room_limit = selector.room_limit(limit)
        with_room = self._with_room(query, chosen, room_limit)
        selector.on_room(limit, found=with_room is not None)
        if answer := with_room or find_cdn(Need.OVERFLOW):
            return answer
        if room_limit < limit and (with_room := self._with_room(query, chosen, limit)):
            return with_room
        return self.refuse()

    def _with_room(self, query: RouteQuery, chosen: RouteAnswer, limit: float) -> RouteAnswer | None:
        """The chosen node if its load is below a limit, or else another one."""
        table = self._router.table(time.monotonic())
        node = table.view.node(chosen.node)
        if node is None or node_has_capacity(node, table.pending.get(chosen.node, 0), limit):
            return chosen
        return self._find_node(query, limit, or_this=True)

    def refuse(self) -> CacheResponse:
        """The response to a new session for which no node has capacity."""
        self.refused["full"] += 1
        headers = {
            "Access-Control-Expose-Headers": f"{CORS['Access-Control-Expose-Headers']}, Retry-After",
            "Retry-After": str(retry_after_s(self._config.retry_after_s, self._rng)),
            **_NO_STORE,
        }
        return text_response(503, f"{REFUSALS['full']}\n", headers)

    def _redirect_or_refuse(self, request: web.BaseRequest, path: str) -> CacheResponse | None:
        """The response to a session that this node does not admit. None: it is admitted, and the viewer counted."""
        if request.method != "GET":
            return None
        viewer, level = viewer_of(request), self._load_shedder.policy.level
        priority = self._priority(_playlist_target(request, path))
        session = Session(watching=self._traffic.is_watching(viewer, time.monotonic()), priority=priority)
        if not session.watching and (redirect := self._redirect_to_cdn(Need.SHARE, request, path)):
            return redirect
        limit, selector = load_limit(priority, self._config.safe_load, level), self._cdns.selector
        if not self._config.enabled or (session.watching and self._admit_here(request, session, limit)):
            return None
        room_limit = selector.room_limit(limit)
        if self._admit_here(request, session, room_limit):
            selector.on_room(limit, found=True)
            return None
        if redirect := self._redirect(request, path, room_limit):
            selector.on_room(limit, found=True)
            return redirect
        selector.on_room(limit, found=False)
        if redirect := self._redirect_to_cdn(Need.OVERFLOW, request, path):
            return redirect
        if room_limit < limit:
            if self._admit_here(request, session, limit):
                return None
            if redirect := self._redirect(request, path, limit):
                return redirect
        return self.refuse()

    def _admit_here(self, request: web.BaseRequest, session: Session, limit: float) -> bool:
        """Whether this node admits a session; if so, its viewer is counted."""
        now = time.monotonic()
        if not admits(session, self._traffic.viewer_count(now), self._load_shedder.capacity, limit):
            return False
        self._traffic.add_viewer(viewer_of(request), request.remote or "", now)
        return True

    def _redirect_to_cdn(self, need: Need, request: web.BaseRequest, path: str) -> CacheResponse | None:
        """A redirect to another CDN; None if there is none for this session."""
        target = f"{path}?{request.rel_url.raw_query_string}"
        if (found := self._cdns.find(need, request, target, viewer_of(request))) is None:
            return None
        return text_response(302, "", found.headers)

    def _redirect(self, request: web.BaseRequest, path: str, limit: float) -> CacheResponse | None:
        """A redirect to a node below the load limit; None if there is none, or if the viewer was just redirected."""
        query = mark_as_moved(request.rel_url.raw_query_string)
        if query is None:
            return None
        route = RouteQuery(path, self._place_of(request).zone, viewer=viewer_of(request))
        if (chosen := self._find_node(route, limit, or_this=False)) is None:
            return None
        self.redirected += 1
        headers = {
            "Location": f"{chosen.url}{path}?{query}",
            "Edge-Route": printable(f"{chosen.node}; this node is full; {chosen.reason}"),
            **_NO_STORE,
        }
        return text_response(302, "", headers)

    def _find_node(self, query: RouteQuery, limit: float, *, or_this: bool) -> RouteAnswer | None:
        """A node below the load limit; this node only if `or_this`."""
        router, select = self._router, with_capacity if or_this else others_with_capacity

        def select_nodes(view: ClusterView) -> ClusterView:
            return select(view, router.table(time.monotonic()).pending, limit)

        selected = self._routers.get((or_this, limit))
        if selected is None:
            selected = self._routers[or_this, limit] = router.restricted_to(select_nodes)
        return selected.route(query, time.monotonic())

    def _without_capped(self, request: web.BaseRequest, found: CacheResponse, body: bytes) -> CacheResponse:
        """A multivariant playlist without the bitrates above the viewer's cap."""
        cap_kbps = self.cap_kbps(request)
        if cap_kbps is None or "Content-Encoding" in found.headers:
            return found
        text = body.decode(errors="surrogateescape")
        shortened = remove_variants(text, allowed_uris(parse_variants(text), cap_kbps))
        if shortened == text:
            return found
        self.filtered += 1
        headers = {name: value for name, value in found.headers.items() if name.lower() not in _REPLACED}
        headers = {"Content-Type": HLS} | headers | _NO_STORE
        return replace(found, status=200, headers=headers, body=shortened.encode(errors="surrogateescape"))

    def _priority(self, target: str) -> Priority:
        """Live sessions first. A multivariant playlist counts as what its first media playlist is."""
        media_playlist = self.ladders.first_variant(target) if kind_of(target) is Kind.PLAYLIST else ""
        return _PRIORITIES[self._content(media_playlist or target)]


def _playlist_target(request: web.BaseRequest, path: str) -> str:
    """The playlist at a raw path, with the fields of the request's query that name it."""
    return without_directives(object_target(path, request.rel_url.raw_query_string))
