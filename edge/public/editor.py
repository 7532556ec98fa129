"""The phase `edit`: adapts a whole playlist, or the Location of a redirect, to its viewer."""

import asyncio
import re
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from edge.http.keys import Kind, without_directives
from edge.http.marks import route_of
from edge.http.node_urls import NodeUrls, split_url
from edge.http.request import Request
from edge.http.response import NO_STORE, Response, Vary
from edge.model import Member
from edge.playlists import variables
from edge.playlists.dash import Mpd
from edge.playlists.multivariant import allowed_uris, parse_variants, remove_variants
from edge.playlists.parse import HLS, Format
from edge.playlists.steered_hls import Pathway, SteeringInfo, add_hls_steering
from edge.playlists.steered_mpd import add_mpd_steering, with_base_and_location
from edge.playlists.uris import Hosts, follows_its_base, has_absolute_uris, map_mpd_bases, map_uris
from edge.public.overload.ladders import read_ladder
from edge.public.playlists.links import MarkedLinks, add_token, with_field, with_query_token
from edge.public.playlists.session_start import BEGIN_SESSIONS, Admission, SessionStart, SteeringPlan
from edge.public.playlists.uri_tokens import UriTokens
from edge.public.routing.shards import QUERY, is_reload
from edge.public.routing.steering import STEERING_HEADER
from edge.state.bounded import BoundedDict

EDITED_MAX_BYTES = 4 * 1024 * 1024  # a longer playlist stays as it is
_IN_LOOP_BYTES = 64 * 1024  # rewriting the URIs of a longer one would delay other requests by over 5 ms
_REWRITER = ThreadPoolExecutor(1, "edge-edit")  # more threads would only take turns with the event loop
_OF_ORIGINAL = ("ETag", "Last-Modified", "Accept-Ranges")  # fields that do not fit a changed playlist
_LEAVES_FOLDER = re.compile(r"^/|^https?:|\.\.")
_VERSIONS_MAX = 1024
_TRIAL = SteeringPlan(SteeringInfo("/", (Pathway("node", "http://node"),)), "/", (), "")
CAPPED = "capped"


class Editor:
    """Removes capped bitrates, and adds steering, the viewer's node and token, and the path prefix of a proxy."""

    def __init__(
        self,
        member: Member,
        node_urls: NodeUrls,
    ) -> None:
        self.counts = Counter[str]()  # of playlists: `CAPPED`, and the formats of those with steering
        self._node_urls = node_urls
        self._leaves_folder = BoundedDict[int, bool](_VERSIONS_MAX)  # by hash, which bytes remember
        self._steerable = BoundedDict[int, bool](_VERSIONS_MAX)
        # Behind a proxy that removes a prefix, an absolute path leads here only with that prefix, and at its host.
        self._root = member.viewer_url.encode() if split_url(member.viewer_url)[1] else b""
        self._has_zone_address = member.zone_url != ""

    def session_start(self, request: Request, response: Response) -> SessionStart | None:
        """What `Sessions.admit` needs to know of a response; None if it begins no session."""
        stored = response.stored
        body = response.body
        if stored is None or (form := stored.format) not in BEGIN_SESSIONS or response.status != 200:
            return None
        assert form
        ladder = None
        range_kbps = stored.playlist.range_kbps if isinstance(stored.playlist, Mpd) else None
        if form is Format.MULTIVARIANT and isinstance(body, bytes):
            ladder = read_ladder(without_directives(request.key.target), body)
            range_kbps = ladder.range_kbps
        needs_node = request.is_routed and not (request.marks and request.marks.node)
        is_steerable = _is_editable(response)
        if self._route_of(request, form):  # steering replaces the route, so it must not fail
            is_steerable &= needs_node and isinstance(body, bytes) and self._takes_steering(body, form)
        may_move = is_steerable and self._has_zone_address and not is_reload(request)
        return SessionStart(
            form,
            ladder,
            is_markable=needs_node and self._can_mark(request, response),
            is_steerable=is_steerable,
            range_kbps=range_kbps,
            can_move=may_move and isinstance(body, bytes) and self._takes_steering(body, form),
            is_shared=stored.lifetime.fresh_s > 0 and not stored.personal,
            is_reloaded=isinstance(stored.playlist, Mpd) and stored.playlist.live,
        )

    async def edit(
        self, request: Request, response: Response, token: UriTokens | None, admission: Admission
    ) -> None:
        """Change a response of the cache in place.

        `token` is that of the request, if its path needs one. `admission` is empty unless the response begins a
        session.
        """
        stored = response.stored
        original = response.body
        node = "" if admission.steering else admission.node
        response.is_personal |= admission.is_personal
        if stored and "Location" in response.headers:
            self._edit_location(request, response, token)
        if stored is None or not (form := stored.format) or not _is_editable(response):
            return
        assert isinstance(original, bytes)
        folder = self._token_folder(request, response, token)
        body = self._without_capped(response, original, admission.listed_kbps)
        is_capped = body is not original
        if token and form in HLS and b"#EXT-X-DEFINE:" in body and token.for_segments:
            body = self._without_variables(request, body, form, has_path_token=bool(folder))
            response.is_personal |= variables.passed_values(request.query) != ""
        route = "" if admission.steering else route_of(node) if node else self._route_of(request, form)
        leaves_route = request.is_routed and not route
        # Below the BaseURLs of several nodes, no one prefix would be right.
        if form is Format.MPD and not route:
            body = self._rooted(body, form)
        steered = self._with_steering(response, body, form, admission.steering)
        is_steered = steered is not body
        if is_capped or node or is_steered or leaves_route:
            response.headers |= NO_STORE
            response.is_personal = True
        if form is Format.MPD and self._has_zone_address and not route:
            steered = self._with_reloads_marked(request, steered)
        if form is Format.MPD and token and token.is_in_uri and not folder:
            steered = _with_session_location(request, steered)
        if folder or (request.is_routed and _has_normal_path(request)):
            links = self._links(request, token, route, folder, moves_all=bool(node))
            steered = await self._marked(request, steered, form, links, is_steered=is_steered)
        body = self._rooted(steered, form)
        if token:
            is_for_segments = form is Format.MEDIA and not folder
            jwt = token.for_segments if is_for_segments else token.for_queries
            if jwt and not folder:
                body = await _rewritten(add_token, body, form, jwt, self._own_hosts(request))
            # The cache in front looks for tokens only if the name is that of a playlist.
            response.is_personal |= request.key.kind is not Kind.PLAYLIST
            response.has_token = jwt.encode() in body if jwt else False
            response.is_personal |= response.has_token or (not jwt and request.has_path_token)
        if body != original:
            response.body = body
            for name in _OF_ORIGINAL:
                response.headers.pop(name, None)

    def _can_mark(self, request: Request, response: Response) -> bool:
        """Whether the playlist that begins a session can lead its player to paths with marks."""
        stored = response.stored
        if stored is None or stored.format not in BEGIN_SESSIONS or not _is_editable(response):
            return False
        if not _has_normal_path(request):
            return False
        assert isinstance(response.body, bytes)
        return stored.format is not Format.MPD or (
            request.key.kind is Kind.PLAYLIST
            and follows_its_base(response.body, self._own_hosts(request))
            and with_base_and_location(response.body, "") is not None
        )

    def _takes_steering(self, body: bytes, form: Format) -> bool:
        """Playlists that name hosts or variables do not. Each version is tried only once."""
        if (found := self._steerable.get(digest := hash(body))) is None:
            self._steerable.put(digest, found := _steered(body, form, _TRIAL) is not None)
        return found

    def _without_capped(self, response: Response, body: bytes, cap_kbps: int | None) -> bytes:
        """A multivariant playlist without the renditions above a cap; `body` itself if it has none."""
        if cap_kbps is None:
            return body
        text = body.decode(errors="surrogateescape")
        shortened = remove_variants(text, allowed_uris(parse_variants(text), cap_kbps))
        if shortened == text:
            return body
        self._count(response, CAPPED)
        return shortened.encode(errors="surrogateescape")

    def _with_steering(
        self, response: Response, body: bytes, form: Format, plan: SteeringPlan | None
    ) -> bytes:
        """A multivariant playlist or an MPD with content steering; `body` itself if it gets none."""
        if plan is None or (steered := _steered(body, form, plan)) is None:
            return body
        self._count(response, "dash" if form is Format.MPD else "hls")
        if response.lease:
            response.lease.vary |= Vary.SHARD
        response.headers[STEERING_HEADER] = plan.reason
        return steered

    def _count(self, response: Response, name: str) -> None:
        self.counts[name] += 1
        if response.lease:
            response.lease.edits += (name,)

    def _without_variables(
        self, request: Request, body: bytes, form: Format, *, has_path_token: bool
    ) -> bytes:
        """A playlist whose URIs show where they lead, so that they can get a token."""
        query = request.key.target.partition("?")[2]
        passed = variables.passed_values(request.query)
        values = variables.values_in(body, query, passed)
        hosts = self._own_hosts(request)
        body = variables.with_values(body, values)
        if has_path_token:
            # Other values keep it by themselves, and nginx can store playlists without the field.
            values = {name: value for name, value in values.items() if _LEAVES_FOLDER.search(value)}
        field = variables.field_for(values) if form is Format.MULTIVARIANT else b""
        return map_uris(body, form, hosts, partial(with_field, field=field)) if field else body

    def _token_folder(self, request: Request, response: Response, token: UriTokens | None) -> str:
        """After which folder the URIs of a document get the token; empty if they need it in their queries."""
        if token is None or response.stored is None or (form := response.stored.format) is Format.PATCH:
            return ""
        if request.marks and request.marks.token:
            assert isinstance(response.body, bytes)
            follows = form is not Format.MPD or follows_its_base(response.body, self._own_hosts(request))
            return request.marks.folder if follows else ""
        return token.folder if token.folder and self._can_mark(request, response) else ""

    def _route_of(self, request: Request, form: Format) -> str:
        """What the paths in a document are to begin with. A session at a zone address is routed only once."""
        marks = request.marks
        if marks is None or (self._has_zone_address and form in BEGIN_SESSIONS and not marks.node):
            return ""
        return marks.route

    def _with_reloads_marked(self, request: Request, mpd: bytes) -> bytes:
        """A live MPD whose Location tells other nodes that the session is admitted."""
        # A player keeps a Location, but the cache in front would give this response to new sessions as well.
        if b"dynamic" not in mpd or (is_reload(request) and not request.relay):
            return mpd
        mpd = with_base_and_location(mpd, _own_name(request)) or mpd
        return map_mpd_bases(mpd, self._own_hosts(request), _as_reload, (b"Location",))

    def _links(
        self,
        request: Request,
        token: UriTokens | None,
        route: str,
        folder: str,
        *,
        moves_all: bool = False,
    ) -> MarkedLinks:
        # A proxy in front may send other paths to other servers, such as those with decryption keys.
        first_folder = request.viewer_path[: request.viewer_path.find("/", 1) + 1] or "/"
        own_paths = request.key.service.paths or (first_folder,)
        return MarkedLinks(
            request,
            route,
            folder,
            token=token.for_path if token and folder else "",
            query_token=token.for_queries if token and folder else "",
            node_urls=self._node_urls(),
            moved=("/",) if moves_all or folder else own_paths,
        )

    async def _marked(
        self, request: Request, body: bytes, form: Format, links: MarkedLinks, *, is_steered: bool
    ) -> bytes:
        hosts = self._own_hosts(request)
        if form not in (Format.MPD, Format.PATCH):
            is_right = not (links.base or self._may_leave_folder(body, form))
            return body if is_right else await _rewritten(map_uris, body, form, hosts, links.link)
        if form is Format.PATCH or not (is_steered or follows_its_base(body, hosts)):
            return map_uris(body, form, hosts, links.keep_routed) if links.route else body
        if links.base and not is_steered:
            body = with_base_and_location(body, _own_name(request)) or body
        return map_mpd_bases(body, hosts, partial(links.link, separator=b"&amp;"))

    def _edit_location(self, request: Request, response: Response, token: UriTokens | None) -> None:
        location = response.headers["Location"].encode(errors="surrogateescape")
        jwt = token.for_queries if token and self._own_hosts(request).has(location) else ""
        marks = request.marks
        if jwt and marks and marks.token:
            location = self._links(request, token, marks.route, marks.folder).link(location)
        else:
            if marks and marks.route and _has_normal_path(request) and self._own_hosts(request).has(location):
                location = self._links(request, None, marks.route, "").link(location)
            if jwt:
                location = with_query_token(location, jwt.encode(), b"&")
        response.headers["Location"] = self._with_root(location).decode(errors="surrogateescape")
        response.has_token = bool(jwt)
        response.is_personal |= token is not None

    def _rooted(self, body: bytes, form: Format) -> bytes:
        """A document whose absolute paths have the prefix."""
        return (
            map_uris(variables.map_bases(body, self._with_root), form, Hosts(), self._with_root)
            if self._root and has_absolute_uris(body, form)
            else body
        )

    def _may_leave_folder(self, body: bytes, form: Format) -> bool:
        """Whether any URI may. A window of a day takes milliseconds, so each version is searched only once."""
        if (found := self._leaves_folder.get(digest := hash(body))) is None:
            self._leaves_folder.put(digest, found := has_absolute_uris(body, form) or b".." in body)
        return found

    def _with_root(self, uri: bytes) -> bytes:
        return self._root + uri if uri.startswith(b"/") and not uri.startswith(b"//") else uri

    def _own_hosts(self, request: Request) -> Hosts:
        return Hosts(self._node_urls(), (request.host.lower(), *request.key.service.hosts))


async def _rewritten(rewrite: Callable[..., bytes], body: bytes, *arguments: object) -> bytes:
    """The result of a function that changes no shared state. For a long playlist, it runs in a thread."""
    if len(body) <= _IN_LOOP_BYTES:
        return rewrite(body, *arguments)
    return await asyncio.get_running_loop().run_in_executor(_REWRITER, rewrite, body, *arguments)


def _steered(body: bytes, form: Format, plan: SteeringPlan) -> bytes | None:
    if form is Format.MPD:
        return add_mpd_steering(body, plan.path, plan.info, plan.reload_uris)
    return add_hls_steering(body, plan.path, plan.info)


def _has_normal_path(request: Request) -> bool:
    """Whether players resolve relative URIs against the path as this node does."""
    return request.path == request.key.path and "//" not in request.path


def _own_name(request: Request) -> str:
    """A relative URI of the requested object."""
    return request.public_target(request.path.rpartition("/")[2])


def _with_session_location(request: Request, mpd: bytes) -> bytes:
    """A live MPD with a Location, if its session outlasts the token in the URL that players would reload otherwise."""
    if not request.key.service.signing_session_s or request.has_path_token or b"dynamic" not in mpd:
        return mpd
    return with_base_and_location(mpd, _own_name(request)) or mpd


def _as_reload(location: bytes) -> bytes:
    """The Location of an MPD with the field of a shard. Without steering, its number has no meaning."""
    field = f"{QUERY}=".encode()
    separator = b"&amp;" if b"?" in location else b"?"
    return location if field in location else location + separator + field + b"0"


def _is_editable(response: Response) -> bool:
    return (
        response.status == 200 and isinstance(response.body, bytes) and len(response.body) <= EDITED_MAX_BYTES
    )
