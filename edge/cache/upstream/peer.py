"""Requests between nodes, and all their header fields.

A node answers another one as it answers viewers, with additional fields: the exact age, the lifetime
(CDN-Cache-Control, RFC 9213), the surrogate keys, and the service. A caching proxy between the two must not store the
response: it would give it to viewers without a token, and to nodes after a purge.
"""

import asyncio
import dataclasses
import logging
import math
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import NamedTuple
from urllib.parse import quote, unquote

from msgspec.structs import replace
from multidict import CIMultiDict

from edge.cache.counters import CacheCounters
from edge.cache.purge import parse_tags
from edge.cache.purge_log import PurgeLog
from edge.cache.upstream.client import parse_url, unless_lost
from edge.cache.upstream.content import read_content
from edge.cache.upstream.fetch import (
    Expected,
    Failure,
    Fetch,
    Listing,
    Source,
    UpstreamError,
    UpstreamResponse,
)
from edge.cache.upstream.origin import Origins
from edge.config.services import Service
from edge.decide.origins.placement import FillSource
from edge.http.body import ArrivingBody
from edge.http.response import Completeness, StoredResponse
from edge.http_client import ClientTls
from edge.playlists.representations import integer
from edge.state.bounded import BoundedDict
from edge.wire.peer_auth import HEADER

log = logging.getLogger(__name__)

# In requests. The node that is asked may not have the playlist, and only it waits for the segment, on behalf of all.
LISTING_HEADER = "Edge-Listing"  # listing and target duration of an expected segment
SIZE_MIN_HEADER = "Edge-Size-Min"  # see `Fetch.size_min`
PRIVATE_HEADER = "Edge-Private"  # the node that asks can undo `hide_lifetime`
# In both. In a response, the origin is the one that it is from.
STREAM_HEADER = "Edge-Stream"  # see `Source`
ORIGIN_HEADER = "Edge-Origin"  # see `Source`
# In responses.
LISTED_HEADER = "Edge-Listed"  # the origin had listed the segment when it was fetched
EARLY_HEADER = "Edge-Early"  # the encoder may still have been writing it
QUERY_HEADER = "Edge-Query"  # the last release refuses an object with a query without it
HELD_HEADER = "Edge-Held"  # seconds from the request to the moment at which the age was true
SERVICE_HEADER = "Edge-Service"  # nodes may not know a new service yet, and would then ask another origin

_HIDDEN_AS = {name: f"Edge-{name}" for name in ("Cache-Control", "CDN-Cache-Control")}

STALE_COPY = "peer_stale"  # in metrics, and as the detail in Cache-Status

WARN_AFTER_S = 30.0  # without a connection to a node
_WARN_AGAIN_S = 600.0
_PAUSE_MAX_S = 120.0  # without any attempt; then the next failure begins anew
_SKIP_S = 60.0  # before a URL for other nodes is tried again
_SEGMENT_MAX_S = 60.0
_NODES_MAX = 1024


class _Outage(NamedTuple):
    """Attempts to connect to one node since the last one that succeeded."""

    first_at: float
    last_at: float
    warn_at: float


@dataclass(eq=False, repr=False)
class Peers:
    """Requests objects from other nodes."""

    origins: Origins  # share their client, services and clock
    counters: CacheCounters
    purges: PurgeLog  # of the cache; copies that are older are refused
    # The value of the field that authenticates this node to the node with a name
    header_for: Callable[[str], str]
    tls: ClientTls  # how to verify other nodes
    _: KW_ONLY
    is_lost: Callable[[str], bool]  # whether the node with a name is suspect or unreachable

    def __post_init__(self) -> None:
        self._clock = self.origins.clock
        # URLs for other nodes at which no connection could be opened.
        self._skipped_until = BoundedDict[str, float](_NODES_MAX)
        self._outages = BoundedDict[str, _Outage](_NODES_MAX)  # by name of the node

    async def fetch(self, fetch: Fetch, source: FillSource, *, no_cache: bool = False) -> UpstreamResponse:
        """Ask one node, at its URL for other nodes. Without a connection there, use the public one for a while.

        If its copy may be older than a purge, ask for a new one. That node may be the only way to the origin.

        Raises:
            UpstreamError: the request failed, or the response cannot be used.
        """
        # Half of the time is left for other sources.
        fetch = fetch.within(min(fetch.left_s, self.origins.settings.live_timeout_s / 2 + fetch.node_hold_s))
        fetch = replace(fetch.for_origin(fetch.source.origin), has_alternative=True)
        fields = {
            **fetch.viewer_fields,
            **_expected_fields(fetch.expected),
            **_source_fields(fetch.source),
            HEADER: self.header_for(source.node),
            PRIVATE_HEADER: "1",
        }
        if fetch.size_min:
            fields[SIZE_MIN_HEADER] = str(fetch.size_min)
        if source.cached_only:
            fields["Cache-Control"] = "only-if-cached"
        elif no_cache:
            fields["Cache-Control"] = "no-cache"
        is_skipped = not source.peer_url or self._clock() < self._skipped_until.get(
            source.peer_url, -math.inf
        )
        server = source.url if is_skipped else source.peer_url
        asked_at = self._clock()
        is_lost = partial(self.is_lost, source.node)
        try:
            url = parse_url(server + fetch.key.target)
            request = self.origins.client.get(fetch, url, fields, self.tls, is_lost=is_lost)
            if fetch.node_hold_s or source.cached_only:  # for other requests, a second source is asked soon
                request = unless_lost(request, is_lost)
            response = self._accept(fetch, await request, asked_at)
        except UpstreamError as error:
            if error.failure.is_unconnected and not is_skipped:
                self._skipped_until.put(server, self._clock() + _SKIP_S)
                return await self.fetch(fetch, dataclasses.replace(source, peer_url=""), no_cache=no_cache)
            if error.failure.is_unconnected:
                self._on_outage(source, error.failure)
            if not source.cached_only:
                self.counters.peer_errors[error.failure.value] += 1
                if error.failure is Failure.PURGED and not no_cache:
                    return await self.fetch(fetch, source, no_cache=True)
            raise
        self._outages.pop(source.node, None)
        self.counters.peer_fills += 1
        if isinstance(response.body, ArrivingBody):
            response.body.reading.add_done_callback(self._on_body_end)
        if is_stale_copy(response):
            self.counters.fill_errors[STALE_COPY] += 1
            self.origins.services.counters_of(fetch.key.service).origin_errors += 1
        return response

    def _accept(self, fetch: Fetch, response: UpstreamResponse, asked_at: float) -> UpstreamResponse:
        """The response with its exact age.

        For purges, the earliest time at which that age may have been true counts. Or else a copy from shortly before a
        purge would seem newer by the time that it took to arrive.

        Raises:
            UpstreamError: it is not that of a member for this object, is older than a purge, or is useless.
        """
        key = fetch.key
        headers = response.headers
        age_s = _parse_seconds(headers.get(HEADER, ""))
        held_s = min(_parse_seconds(headers.get(HELD_HEADER, "")) or 0.0, response.delay_s)
        if key.service.name and headers.get(SERVICE_HEADER) != key.service.name:
            failure = Failure.OTHER_SERVICE
        elif age_s is None:
            failure = Failure.STRANGER
        elif self.purges.purged_since(key.target, parse_tags(headers).valid, asked_at + held_s - age_s):
            failure = Failure.PURGED
        else:
            source = source_in(headers)
            response = replace(response, headers=_with_lifetime(headers), age_s=age_s, stream=source.stream)
            response = replace(response, origin=source.origin, completeness=_completeness_in(headers))
            return read_content(fetch, response, self._clock())
        response.discard()
        raise UpstreamError(failure)

    def _on_body_end(self, reading: asyncio.Future[None]) -> None:
        if not reading.cancelled() and isinstance(error := reading.exception(), UpstreamError):
            self.counters.peer_errors[error.failure.value] += 1

    def _on_outage(self, source: FillSource, failure: Failure) -> None:
        """Log a warning if no connection to a node was possible for `WARN_AFTER_S`, although it is alive in gossip."""
        now = self._clock()
        outage = self._outages.get(source.node)
        if outage is None or now - outage.last_at > _PAUSE_MAX_S:
            outage = _Outage(now, now, now + WARN_AFTER_S)
        is_due = now >= outage.warn_at
        self._outages.put(
            source.node, _Outage(outage.first_at, now, now + _WARN_AGAIN_S if is_due else outage.warn_at)
        )
        if is_due:
            log.warning(
                "no connection to %s at %s for %.0f s (%s), so its objects are fetched elsewhere, mostly from the "
                "origin; if that node runs, set its public.peer_advertise to a URL that other nodes reach",
                *(source.node, source.url, now - outage.first_at, failure),
            )


def is_stale_copy(response: UpstreamResponse) -> bool:
    """Whether a node's fill has failed or got a stale copy. Then its entry in Cache-Status, the last, has a detail."""
    is_of_node = response.age_s is not None
    return is_of_node and "; detail=" in response.headers.get("Cache-Status", "").rpartition(",")[2]


def response_fields(
    service: Service, stream: str, stored: StoredResponse, now: float, held_s: float
) -> dict[str, str]:
    """The additional fields of a response to another node; `now` is the cache's clock."""
    life = stored.lifetime
    fields = {HEADER: f"{stored.age_s(now):.3f}", HELD_HEADER: f"{held_s:.3f}", QUERY_HEADER: "used"}
    fields |= _source_fields(Source(stream, stored.origin))
    if stored.completeness is Completeness.LISTED:
        fields[LISTED_HEADER] = "1"
    elif stored.completeness is Completeness.EARLY:
        fields[EARLY_HEADER] = "1"
    if service.name:
        fields[SERVICE_HEADER] = service.name
    if stored.personal:
        return fields | {"CDN-Cache-Control": "no-store"}
    control = f"max-age={math.ceil(life.fresh_s)}"
    control += f", stale-while-revalidate={int(life.stale_while_revalidate_s)}"
    control += f", stale-if-error={int(life.stale_if_error_s)}"
    # Without `public`, the node stores nothing for viewers with credentials. Those of a variant are its own.
    if stored.status == 200 and not stored.digest:
        control += ", public"
    fields["CDN-Cache-Control"] = control
    return fields | ({"Surrogate-Key": " ".join(stored.tags)} if stored.tags else {})


def _completeness_in(received: CIMultiDict[str]) -> Completeness:
    """What a node says of its copy."""
    if EARLY_HEADER in received:
        return Completeness.EARLY
    return Completeness.LISTED if LISTED_HEADER in received else Completeness.UNKNOWN


def hide_lifetime(fields: dict[str, str]) -> None:
    """Change the fields of a response so that only a node finds out that it may be stored."""
    fields |= {hidden: fields.pop(name, "") for name, hidden in _HIDDEN_AS.items()}
    fields["Cache-Control"] = "private, no-store"


def _with_lifetime(received: CIMultiDict[str]) -> CIMultiDict[str]:
    """The fields of a response as they were before `hide_lifetime`."""
    if not any(hidden in received for hidden in _HIDDEN_AS.values()):
        return received
    fields = received.copy()
    fields.popall("Cache-Control", None)
    fields.update({name: value for name, hidden in _HIDDEN_AS.items() if (value := fields.pop(hidden, ""))})
    return fields


def expected_by(headers: Mapping[str, str]) -> Expected | None:
    """What the request of another node says of its segment."""
    name, _, seconds = headers.get(LISTING_HEADER, "").partition(" ")
    listing = next((known for known in Listing if known.value == name), None)
    segment_s = _parse_seconds(seconds)
    return Expected(listing, segment_s) if listing and segment_s and segment_s <= _SEGMENT_MAX_S else None


def size_min_in(headers: Mapping[str, str]) -> int:
    """How many bytes of a file that grows another node needs."""
    return integer(headers.get(SIZE_MIN_HEADER))


def source_in(headers: Mapping[str, str]) -> Source:
    """What the request or response of another node says of the source of its object."""
    stream = headers.get(STREAM_HEADER, "")
    is_path = stream.startswith("/") and stream.isascii() and stream.isprintable()
    return Source(stream if is_path else "", unquote(headers.get(ORIGIN_HEADER, "")))


def _source_fields(source: Source) -> dict[str, str]:
    fields = {STREAM_HEADER: source.stream, ORIGIN_HEADER: quote(source.origin, safe=":/[]")}
    return {name: value for name, value in fields.items() if value}


def _expected_fields(expected: Expected | None) -> dict[str, str]:
    return {LISTING_HEADER: f"{expected.listing.value} {expected.segment_s:g}"} if expected else {}


def _parse_seconds(text: str) -> float | None:
    try:
        seconds = float(text)
    except ValueError:
        return None
    return seconds if 0 <= seconds < math.inf else None
