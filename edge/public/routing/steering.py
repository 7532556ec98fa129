"""Content steering: the manifests at `/v1/steering/`, and the references to them in playlists.

GET /v1/steering/{hls|dash}/{zone}/{shard}   the order of nodes for one shard of a zone's viewers; "-": no zone
GET /v1/steering/{hls|dash}/{zone}/{shard}/start   the zone address that is asked comes first, until the next manifest

The manifest depends only on the path, so nginx may cache it. While viewers are rerouted from its zone, it also depends
on their place. The fields that players add to the query (`_HLS_pathway`, `_HLS_throughput`, `_DASH_*`) only tell how
good other CDNs are. A viewer learns its shard from the multivariant playlist or the MPD.

A shard is a group of a zone's viewers that move together, and its order is their list of nodes. A pathway is a source
in that list. A zone address is one URL for several nodes of a zone. A reroute moves the viewers of a place (one
provider in one zone) away from a zone to which their network path is bad.
"""

import random
from collections.abc import Callable
from dataclasses import replace
from typing import Any, NamedTuple
from urllib.parse import quote, unquote, urlsplit

import orjson

from edge.config import SteeringConfig
from edge.decide.routing.reroutes import Reroute, Reroutes
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringAnswer
from edge.http.cors import CORS, EXPOSE_HEADERS
from edge.http.request import STEERING_PREFIX, Request
from edge.http.response import NO_STORE, Lease, Response, Vary, text_response
from edge.http.tokens import token_in_uri
from edge.model import Member
from edge.playlists.parse import Format
from edge.playlists.steered_hls import DEFAULT_PATHWAY, Pathway, SteeringInfo, clone_base_id
from edge.public.playlists.session_start import SteeringPlan
from edge.public.routing.cdns import CdnRedirects
from edge.public.routing.reach import can_reach, is_local
from edge.public.routing.route_query import place_in_query
from edge.public.routing.shards import QUERY, STORED_S, Shards, is_reload, shard_number
from edge.public.routing.steering_reports import PATHWAY_PREFIX, RerouteReports
from edge.public.viewers.geo import Locator
from edge.state.view import ClusterView

STEERING_HEADER = "Edge-Steering"  # explains the order of the nodes
FORMATS = {"hls": "application/vnd.apple.steering-list", "dash": "application/json"}  # with content types
_NO_ZONE = "-"
_START = "/start"
_HEADERS = CORS | NO_STORE | {EXPOSE_HEADERS: f"{STEERING_HEADER}, Retry-After"}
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
    is_start: bool = False

    @property
    def path(self) -> str:
        """The raw path of the manifest."""
        zone = quote(self.shard.zone, safe="") or _NO_ZONE
        return f"{STEERING_PREFIX}{self.format}/{zone}/{self.shard.number}{_START if self.is_start else ''}"


class SteeringApi:
    """Tells players which nodes to use."""

    def __init__(
        self,
        view: Callable[[], ClusterView],
        config: SteeringConfig,
        locator: Locator,
        shards: Shards,
        rng: random.Random,
        *,
        cdns: CdnRedirects,
        reroutes: Reroutes,
    ) -> None:
        self.enabled = config.enabled is not False
        self._is_forced = config.enabled is True  # also for viewers who may not reach the nodes
        self.manifests = dict.fromkeys(FORMATS, 0)  # sent by this process
        self.refused = dict.fromkeys(_REFUSALS, 0)  # requests, by reason
        self.shards = shards  # have the order of nodes
        self.reports = RerouteReports()  # the throughput that players report during a reroute to another CDN
        self._cdns = cdns  # which players use when the nodes fail
        self._reroutes = reroutes
        self._view = view
        self._server = config.server  # the configured URL at which players get manifests; empty: at the nodes
        self._locator = locator
        self._rng = rng  # assigns shards to viewers without a session id

    def answer(self, request: Request) -> Response:
        """The manifest of the shard that a path below `STEERING_PREFIX` names, or a refusal."""
        if not self.enabled:
            return self._refuse("ended")
        manifest_id = _parse(request.raw_path)
        if manifest_id is None or (manifest_id.is_start and not self._zone_url()):
            return self._refuse("malformed")
        if not self._is_known(manifest_id.shard):
            return self._refuse("unknown")
        self._cdns.on_steering_request(request)

        # Viewers of one shard get different orders only while some provider is rerouted from its zone.
        shard = manifest_id.shard
        varies_by_place = any(reroute.bad_zone == shard.zone for reroute in self._reroutes.values())
        reroute = self._reroute_of(request) if varies_by_place else None
        if (steering := self._order(shard, reroute)) is None:
            return self._refuse("nobody")
        self.manifests[manifest_id.format] += 1
        is_rerouted = reroute is not None and reroute.bad_zone == shard.zone and not manifest_id.is_start
        # Players who move request the next manifest where they play, and so avoid a bad or full path.
        moves = is_rerouted or manifest_id.is_start or steering.new_zone != ""
        next_shard = Shard(steering.new_zone or shard.zone, shard.number)
        reload_uri = self._reload_uri(ManifestId(manifest_id.format, next_shard), steering, moves=moves)
        order = steering.starting_at(self._zone_url()) if manifest_id.is_start else steering
        cdns = tuple(fallback.ident for fallback in self._fallbacks(shard))
        content = manifest(order, reload_uri, cdns, with_ports=manifest_id.format == "dash")
        if reroute and is_rerouted:
            self.reports.add(request, reroute, shard.number)
            if (target := reroute.target_of(shard.number)) and target.cdn:
                first = PATHWAY_PREFIX + target.cdn  # the other pathways keep their order behind it
                content["PATHWAY-PRIORITY"].sort(key=lambda ident: ident != first)
        body = orjson.dumps(content)
        reason = _reason_header(manifest_id, order)
        headers = _HEADERS | {"Content-Type": FORMATS[manifest_id.format], STEERING_HEADER: reason}
        lease = Lease(vary=Vary.PLACE if varies_by_place else Vary.NOTHING, for_s=STORED_S)
        # Only the normal path is stored by caches in front, so that all players share one copy.
        return Response(200, headers, body, is_personal=request.raw_path != manifest_id.path, lease=lease)

    def plan(
        self, request: Request, form: Format, later: Member | None = None, chosen: str = ""
    ) -> SteeringPlan | None:
        """The steering for a multivariant playlist or an MPD; None if it gets none.

        `later` is a node in another zone at which the session is to continue. The viewer then plays the first seconds
        at this node's zone address, and the next manifest moves them. The result is None if steering would not lead
        them to the zone address of `later`. `chosen` is a node without a zone address that routing has chosen.
        """
        node = self._view().node(chosen) if chosen else None
        if not (self.enabled and request.key.service.steering) or (chosen and self._zone_url()):
            return None
        if node and node.member.isp and self._locator.place(request, place_in_query(request.query)).isp:
            return None  # the order of a shard ignores providers
        number = shard_number(request, self.shards.policy.shards, self._rng)
        target = node.member if node else later
        zone = target.zone if target else self._zone_of_session(request, number)
        if not (zone and self.shards.table.has_zone(zone)):
            zone = self._view().own_zone
        shard = Shard(zone, number)
        if reroute := self._reroute_of(request):
            if later and reroute.used and reroute.bad_zone == self._view().own_zone:
                return None  # a redirect is faster than a start on the bad path
            shard = reroute.shard_for(shard, None if is_reload(request) else request.address)
        manifest_id = ManifestId("dash" if form is Format.MPD else "hls", shard, is_start=later is not None)
        order = self._order(shard, reroute)
        if order is None or (later and order.pathways[0].url != later.zone_url):
            return None
        steering = order.starting_at(self._zone_url()) if later else order
        # All pathways of an MPD share its segment templates, so another CDN would get the token in them.
        shares_token = form is Format.MPD and token_in_uri(request) != ""
        fallbacks = () if shares_token else self._fallbacks(shard, request.path)
        pathways = tuple(Pathway(pathway.node, pathway.url) for pathway in steering.pathways)
        if not self._helps(request, pathways, has_cdns=bool(fallbacks)):
            return None
        # Such a session depends only on its preferred pathway, and not on the server that has begun it.
        is_detached = bool(self._zone_url()) or request.is_routed
        server_uri = self._server_uri(manifest_id, steering, is_detached=is_detached)
        path, _, query = request.public_target(request.path).partition("?")
        query = f"{query}&{QUERY}={shard.number}".lstrip("&")  # a reloaded MPD keeps its shard
        return SteeringPlan(
            SteeringInfo(server_uri, pathways + fallbacks, self._clone_bases(pathways)),
            path,
            tuple(f"{url}{path}?{query}" for url in self._mpd_servers(order, is_detached=is_detached)),
            _reason_header(manifest_id, steering),
        )

    def cdns(self) -> list[str]:
        """The names of the other CDNs to which players can be rerouted. One for failover waits until nodes fail."""
        states = self._cdns.selector.states if self.enabled else ()
        return [state.cdn.name for state in states if state.is_fallback and state.cdn.role == "overflow"]

    def _helps(self, request: Request, pathways: tuple[Pathway, ...], *, has_cdns: bool) -> bool:
        """Whether the viewer has a choice and can use it, or else gets steering because it is turned on for all."""
        if self._is_forced and (self._zone_url() or not request.is_routed):
            return True
        me = self._view().me
        if me is None or not (has_cdns or self.shards.table.has_choice):
            return False
        return can_reach(request, me.member, [pathway.url for pathway in pathways])

    def _zone_of_session(self, request: Request, number: int) -> str:
        """The zone of the viewer's shard; "" for that of this node."""
        if not (zone_url := self._zone_url()):
            return self._locator.place(request).zone
        # Routing has chosen this address, perhaps because the viewer's zone was full. So the session stays, unless
        # this address only stands in for a zone that is down.
        given = place_in_query(request.query if request.is_routed else "")
        zone = self._locator.place(request, given).zone
        order = self.shards.order(Shard(zone, number)) if self.shards.table.is_down(zone) else None
        return zone if order and order.pathways[0].url == zone_url else ""

    def _reroute_of(self, request: Request) -> Reroute | None:
        if not self._reroutes:
            return None
        place = self._locator.place_of_address(request.address)
        return self._reroutes.get((place.zone, place.isp))

    def _order(self, shard: Shard, reroute: Reroute | None) -> SteeringAnswer | None:
        """The order for a shard's viewers of one place. Those who are rerouted get that of another zone."""
        if reroute is None or reroute.bad_zone != shard.zone:
            return self.shards.order(shard)
        target = reroute.target_of(shard.number)
        zone = target.source if target and not target.cdn else shard.zone
        if (order := self.shards.order(Shard(zone, shard.number))) is None:
            return None
        reason = f"rerouted to {target.name}; {order.reason}" if target else order.reason
        return replace(order, ttl_s=reroute.ttl_s(order.ttl_s), reason=reason, new_zone="")

    def _server_uri(self, manifest_id: ManifestId, steering: SteeringAnswer, *, is_detached: bool) -> str:
        """The URL at which a player gets its first manifest; only a path if the playlist's own server will do.

        The manifest is not embedded as a `data:` URI, because Media3 and pages with a strict policy cannot load that.
        """
        preferred = steering.pathways[0].url
        if manifest_id.format == "dash" and not manifest_id.is_start:
            # dash.js would resolve a mere path against the URL of its page.
            server = self._server or preferred
        elif is_detached:
            server = preferred  # the player needs that connection anyway
        else:
            server = self._server
        return server + manifest_id.path

    def _mpd_servers(self, steering: SteeringAnswer, *, is_detached: bool) -> list[str]:
        """Where players reload a live MPD; "" is where they got it.

        Most players prefer the first. Media3 before 1.11 uses only the last, so the list ends with a preferred one too.
        """
        urls = [pathway.url for pathway in steering.pathways]
        # Not "" at a zone address: a player that knew a zone by two names would wait twice for it when it is lost.
        preferred = urls[0] if is_detached else self._server
        servers = list(dict.fromkeys((self._server or preferred, *urls)))
        return servers if servers[-1] == preferred else [*servers, preferred]

    def _fallbacks(self, shard: Shard, path: str = "") -> tuple[Pathway, ...]:
        """The other CDNs for players whose nodes fail."""
        return self._cdns.fallbacks(f"{shard.zone}/{shard.number}", path)

    def _is_known(self, shard: Shard) -> bool:
        return shard.number < self.shards.policy.shards and self.shards.table.has_zone(shard.zone)

    def _reload_uri(self, manifest_id: ManifestId, steering: SteeringAnswer, *, moves: bool) -> str:
        """Where players request the next manifest: here, or at the preferred node after a move or a drain.

        A host cannot report its own loss, so its players ask another one. Shaka Player cannot use a relative URL.
        """
        node = self._view().me
        preferred, *others = (pathway.url for pathway in steering.pathways)
        url = node.member.viewer_url if node and node.takes_viewers and not moves else preferred
        if url == preferred and others and not (moves or self._zone_url() or is_local(url)):
            url = others[:2][-1]  # not the second, at which the players will play next
        return (self._server or url) + manifest_id.path

    def _clone_bases(self, pathways: tuple[Pathway, ...]) -> tuple[Pathway, ...]:
        """The pathways that players copy, with another host, to reach nodes that their playlist does not list.

        A clone keeps the scheme and port of its base. So there is one base for each of these, if possible at this node.
        """
        node = self._view().me
        own_urls = [node.member.viewer_url] if node else []
        by_base: dict[str, str] = {}
        for url in (*own_urls, *(pathway.url for pathway in pathways)):
            by_base.setdefault(clone_base_id(url), url)
        return tuple(Pathway(base, by_base[base]) for base in sorted(by_base) if base)

    def _zone_url(self) -> str:
        node = self._view().me
        return node.member.zone_url if node else ""

    def _refuse(self, reason: str) -> Response:
        self.refused[reason] += 1
        return text_response(*_REFUSALS[reason], _HEADERS | {"Retry-After": str(_RETRY_AFTER_S)})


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
            "ID": pathway.node,
            "URI-REPLACEMENT": {"HOST": urlsplit(pathway.url).netloc if with_ports else _host(pathway.url)},
        }
        for pathway in steering.pathways
        if (base := clone_base_id(pathway.url))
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
    parts = path.removeprefix(STEERING_PREFIX).removesuffix(_START).split("/")
    if len(parts) != 3 or parts[0] not in FORMATS:
        return None
    zone = unquote(parts[1])
    number = parts[2]
    if not (number.isascii() and number.isdigit() and len(number) <= 3):
        return None
    return ManifestId(parts[0], Shard("" if zone == _NO_ZONE else zone, int(number)), path.endswith(_START))


def _reason_header(manifest_id: ManifestId, steering: SteeringAnswer) -> str:
    """The shard and the reason for its order of nodes."""
    text = f"{manifest_id.shard.zone or _NO_ZONE}/{manifest_id.shard.number}; {steering.reason}"
    return "".join(letter if " " <= letter <= "~" else "?" for letter in text)
