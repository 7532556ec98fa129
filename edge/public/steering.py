"""Content steering: the manifests at `/v1/steering/`, and the references to them in playlists.

GET /v1/steering/{hls|dash}/{zone}/{shard}   the order of nodes for one shard of a zone's viewers; "-": no zone

The manifest depends only on the path, so nginx may cache it. The fields that players add to the query (`_HLS_pathway`,
`_HLS_throughput`, `_DASH_*`) only tell how good other CDNs are. A viewer learns its shard from the multivariant
playlist or the MPD.
"""

import asyncio
import random
from collections.abc import Callable
from typing import Any, NamedTuple
from urllib.parse import quote, unquote, urlsplit

import orjson
from aiohttp import web
from msgspec.structs import replace

from edge.cache.backend import Backend
from edge.cache.keys import object_target
from edge.cache.objects import CacheResponse
from edge.cache.playlists.steered_hls import (
    DEFAULT_PATHWAY,
    STEERED_MAX_BYTES,
    STEERING_HEADER,
    Pathway,
    SteeringInfo,
    add_hls_steering,
    clone_base_id,
)
from edge.cache.playlists.steered_mpd import add_mpd_steering
from edge.cache.respond import CORS
from edge.config import PACKAGE, Config
from edge.decide.shards import Shard
from edge.decide.steering import SteeringAnswer, SteeringPolicy
from edge.nginx.steering import STEERING_PREFIX
from edge.public.bodies import read_body
from edge.public.cdns import CdnRedirects
from edge.public.geo import Locator
from edge.public.redirects import PATH
from edge.public.shards import QUERY, Shards, shard_number
from edge.state.view import ClusterView, NodeView

UPDATE_EVERY_S = 0.1
CACHED_MAX = 1024  # manifests
FORMATS = ("hls", "dash")
PLAYLISTS = (".m3u8", ".mpd")
_NO_ZONE = "-"
# Headers that do not fit a changed playlist.
_REPLACED = frozenset({"Cache-Control", "ETag", "Last-Modified", "Accept-Ranges"})
_CORS = {**CORS, "Access-Control-Expose-Headers": f"{STEERING_HEADER}, Retry-After"}
_RETRY_AFTER_S = 1
_REFUSALS = {
    "ended": (410, "content steering is off\n"),
    "malformed": (404, "no such manifest\n"),
    # Not 404, with which dash.js ends steering: this node may have started a moment ago.
    "unknown": (503, "this node does not know the zone or shard\n"),
    "nobody": (503, "no node accepts viewers at the moment\n"),
}


class ManifestId(NamedTuple):
    """Identifies a steering manifest."""

    format: str
    shard: Shard

    @property
    def path(self) -> str:
        """The raw path of the manifest."""
        return f"{STEERING_PREFIX}{self.format}/{quote(self.shard.zone, safe='') or _NO_ZONE}/{self.shard.number}"


class SteeringApi:
    """Tells players which nodes to use.

    Args:
        view: the current state of the cluster.
        config: all settings of the node.
        locator: finds the zones of viewers.
        backend: may cache manifests.
        rng: assigns shards to viewers without a session id.
        cdns: other CDNs, which players use when the nodes fail.
    """

    def __init__(
        self,
        view: Callable[[], ClusterView],
        config: Config,
        locator: Locator,
        backend: Backend,
        rng: random.Random,
        *,
        cdns: CdnRedirects,
    ) -> None:
        steering, routing = config.steering, config.routing
        self.enabled = steering.enabled
        self.manifests = dict.fromkeys(FORMATS, 0)  # sent by this process
        self.playlists = dict.fromkeys(FORMATS, 0)  # to which steering was added
        self.refused = dict.fromkeys(_REFUSALS, 0)
        policy = SteeringPolicy(
            shards=steering.shards,
            pathways=steering.pathways,
            ttl_s=steering.ttl_s,
            ttl_max_s=steering.ttl_max_s,
            load_bound=routing.load_bound,
            full_load=routing.full_load,
            hysteresis=routing.hysteresis,
        )
        self.shards = Shards(view, policy)
        self._cdns = cdns
        self._view = view
        self._server = steering.server
        self._locator = locator
        self._backend = backend
        self._rng = rng
        self._cache: dict[
            ManifestId, tuple[SteeringAnswer, tuple[str, ...], tuple[bytes, dict[str, str]]]
        ] = {}

    async def run(self) -> None:
        """Call `update` regularly until cancelled, for changes of load, which are not events."""
        while True:
            await asyncio.sleep(UPDATE_EVERY_S)
            self.update()

    def update(self) -> None:
        """Remove manifests from the backend's cache if the order of nodes has changed."""
        if self.enabled:
            self._backend.drop_manifests(self.shards.update)

    async def handle(self, request: web.BaseRequest, path: str) -> web.StreamResponse | None:
        """The response to a request for a raw path below `PREFIX`; None if the method is not GET or HEAD."""
        if request.method not in ("GET", "HEAD"):
            return None
        if not self.enabled:
            return self._refuse("ended")
        if (manifest_id := _parse(path)) is None:
            return self._refuse("malformed")
        if not self._is_known(manifest_id.shard):
            return self._refuse("unknown")
        self._cdns.on_steering_request(request, self._locator.address(request))
        if (steering := self.shards.order(manifest_id.shard)) is None:
            return self._refuse("nobody")
        self.manifests[manifest_id.format] += 1
        body, headers = self._manifest(manifest_id, steering, self._reload_uri(manifest_id, steering))
        if path == manifest_id.path:
            return await self._backend.answer_manifest(request, path, body, headers)
        return web.Response(body=body, headers=headers)

    async def personalize(self, request: web.BaseRequest, path: str, found: CacheResponse) -> CacheResponse:
        """Add steering to a multivariant playlist or an MPD; other responses stay as they are.

        Args:
            request: a viewer's.
            path: raw path of the playlist inside the cluster.
            found: the response of the cache.
        """
        if (
            not self.enabled
            or found.status != 200
            or not path.endswith(PLAYLISTS)
            or request.rel_url.raw_path.startswith(f"{PATH}/")  # its URIs lead to the router
        ):
            return found
        zone = self._locator.place(request).zone
        shard = Shard(
            zone if self.shards.table.has_zone(zone) and zone else self._own_zone(),
            shard_number(request, self.shards.policy.shards, self._rng),
        )
        manifest_id = ManifestId("dash" if path.endswith(".mpd") else "hls", shard)
        body = await read_body(found, STEERED_MAX_BYTES)
        steering = self.shards.order(shard) if body else None
        if body is None or steering is None:
            return found
        target = object_target(path, request.rel_url.raw_query_string)
        # All pathways of an MPD share its segment templates, so another CDN would get the token in them.
        shares_token = manifest_id.format == "dash" and PACKAGE in request.rel_url.raw_query_string
        fallbacks = () if shares_token else self._fallbacks(shard, path)
        steered = self._add_steering(manifest_id, target, body, steering, fallbacks)
        if steered is None:
            return found
        self.playlists[manifest_id.format] += 1
        kept = {name: value for name, value in found.headers.items() if name not in _REPLACED}
        headers = {
            **kept,
            "Cache-Control": "no-store",
            STEERING_HEADER: _reason_header(manifest_id, steering),
        }
        return replace(found, headers=headers, body=steered)

    def _add_steering(
        self,
        manifest_id: ManifestId,
        target: str,
        body: bytes,
        steering: SteeringAnswer,
        fallbacks: tuple[Pathway, ...],
    ) -> bytes | None:
        path, _, query = target.partition("?")
        pathways = tuple(Pathway(one.node, one.url) for one in steering.pathways)
        server = self._server
        if (
            manifest_id.format == "dash" and pathways
        ):  # dash.js resolves a relative URL by the URL of its page
            server = server or pathways[0].url
        steered = SteeringInfo(server + manifest_id.path, pathways + fallbacks, self._clone_bases(pathways))
        if manifest_id.format == "hls":
            return add_hls_steering(body, path, steered)
        target = f"{path}?{f'{query}&{QUERY}={manifest_id.shard.number}'.lstrip('&')}"
        reload_uris = (self._server + target, *(one.url + target for one in pathways))
        return add_mpd_steering(body, path, steered, reload_uris)

    def _manifest(
        self, manifest_id: ManifestId, steering: SteeringAnswer, reload_uri: str
    ) -> tuple[bytes, dict[str, str]]:
        """Body and headers, cached while the order of nodes stays the same."""
        cdns = tuple(one.ident for one in self._fallbacks(manifest_id.shard))
        cached = self._cache.get(manifest_id)
        if cached and cached[0] is steering and cached[1] == (reload_uri, *cdns):
            return cached[2]
        body = orjson.dumps(manifest(steering, reload_uri, cdns, with_ports=manifest_id.format == "dash"))
        headers = {
            **_CORS,
            "Content-Type": "application/json",
            "Cache-Control": "no-store",
            STEERING_HEADER: _reason_header(manifest_id, steering),
        }
        if len(self._cache) >= CACHED_MAX:
            self._cache.clear()
        self._cache[manifest_id] = (steering, (reload_uri, *cdns), (body, headers))
        return body, headers

    def _fallbacks(self, shard: Shard, path: str = "") -> tuple[Pathway, ...]:
        """The other CDNs for players whose nodes fail."""
        return self._cdns.fallbacks(f"{shard.zone}/{shard.number}", path)

    def _is_known(self, shard: Shard) -> bool:
        return shard.number < self.shards.policy.shards and self.shards.table.has_zone(shard.zone)

    def _reload_uri(self, manifest_id: ManifestId, steering: SteeringAnswer) -> str:
        """Where players request the next manifest: here, or at the preferred node while this one drains.

        Shaka Player cannot use a relative URL.
        """
        node = self._this_node()
        here = node.member.public.rstrip("/") if node and node.takes_viewers else steering.pathways[0].url
        return (self._server or here) + manifest_id.path

    def _clone_bases(self, pathways: tuple[Pathway, ...]) -> tuple[Pathway, ...]:
        """One URL for each port and scheme, if possible that of this node."""
        node = self._this_node()
        urls = [node.member.public.rstrip("/")] if node else []
        by_base = {clone_base_id(url): url for url in reversed([*urls, *(one.url for one in pathways)])}
        return tuple(Pathway(base, by_base[base]) for base in sorted(by_base) if base)

    def _this_node(self) -> NodeView | None:
        view = self._view()
        return view.node(view.self_name)

    def _own_zone(self) -> str:
        node = self._this_node()
        return node.member.zone if node else ""

    def _refuse(self, reason: str) -> web.Response:
        self.refused[reason] += 1
        status, text = _REFUSALS[reason]
        headers = {**_CORS, "Cache-Control": "no-store", "Retry-After": str(_RETRY_AFTER_S)}
        return web.Response(status=status, text=text, headers=headers)


def manifest(
    steering: SteeringAnswer, reload_uri: str, cdns: tuple[str, ...] = (), *, with_ports: bool
) -> dict[str, Any]:
    """A steering manifest, version 1 for both HLS and DASH.

    Args:
        steering: the order of nodes. Each is also listed as a clone, because a player's playlist may be older.
        reload_uri: where to request the next manifest.
        cdns: pathways of other CDNs, which players use when the nodes fail. Those that a playlist lacks are ignored.
        with_ports: whether hosts have their port. dash.js would use port 80 or 443; HLS players keep that of the base.
    """
    clones = [
        {
            "BASE-ID": base,
            "ID": one.node,
            "URI-REPLACEMENT": {"HOST": urlsplit(one.url).netloc if with_ports else _host(one.url)},
        }
        for one in steering.pathways
        if (base := clone_base_id(one.url))
    ]
    return {
        "VERSION": 1,
        "TTL": steering.ttl_s,
        "RELOAD-URI": reload_uri,
        "PATHWAY-PRIORITY": [*steering.nodes, *cdns, DEFAULT_PATHWAY],
        "PATHWAY-CLONES": clones,
    }


def _host(url: str) -> str:
    """The host without its port."""
    host = urlsplit(url).hostname or ""
    return f"[{host}]" if ":" in host else host


def _parse(path: str) -> ManifestId | None:
    """The manifest at a raw path; None if no manifest has such a path."""
    parts = path.removeprefix(STEERING_PREFIX).split("/")
    if len(parts) != 3 or parts[0] not in FORMATS:
        return None
    zone, number = unquote(parts[1]), parts[2]
    if not (number.isascii() and number.isdigit() and len(number) <= 3):
        return None
    return ManifestId(parts[0], Shard("" if zone == _NO_ZONE else zone, int(number)))


def _reason_header(manifest_id: ManifestId, steering: SteeringAnswer) -> str:
    """The shard and the reason for its order of nodes."""
    text = f"{manifest_id.shard.zone or _NO_ZONE}/{manifest_id.shard.number}; {steering.reason}"
    return "".join(letter if " " <= letter <= "~" else "?" for letter in text)
