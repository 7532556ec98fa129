"""Which remedies of monsoon mode apply to an object. Most apply to one stream or service only."""

from edge.cache.settings import StalePolicy
from edge.cache.upstream.links import OriginLinks, Playlists
from edge.cache.upstream.streams import Streams
from edge.config import MonsoonConfig
from edge.decide.origins.outages import Outages
from edge.decide.origins.placement import Order
from edge.decide.overload.policy import DegradationPolicy
from edge.http.keys import CacheKey, Kind

_ORIGIN_TIMEOUT_S = 0.3  # if a stale object can be served instead


class Remedies:
    """What one cache knows of its origins' troubles, and what it does about them. At first it does nothing."""

    def __init__(self, config: MonsoonConfig, live: Playlists, streams: Streams) -> None:
        self._streams = streams
        self.outages = Outages(config)
        self.links = OriginLinks(live, config.dwell_s)
        self._usual = self._in_outage = DegradationPolicy()
        self._usual_stale = self._stale_in_outage = StalePolicy()

    @property
    def policies(self) -> tuple[DegradationPolicy, DegradationPolicy]:
        """The last arguments of `set_policies`."""
        return self._usual, self._in_outage

    def set_policies(self, usual: DegradationPolicy, in_outage: DegradationPolicy) -> None:
        """Set the policy for all objects, and the one for those whose origin fails."""
        self._usual = usual
        self._in_outage = in_outage
        self._usual_stale = _stale_policy(usual)
        self._stale_in_outage = _stale_policy(in_outage)

    def stale_policy(self, key: CacheKey) -> StalePolicy:
        """How long an object may be used."""
        return self._stale_in_outage if self._has_outage(key) else self._usual_stale

    def order(self, key: CacheKey) -> Order:
        """Whom to ask for an object before the origin. Playlists fit through any link, and are newest there."""
        if key.kind is not Kind.PLAYLIST and self.links.prefers_detour(key.service.name):
            return Order.DETOUR
        policy = self._in_outage if self._has_outage(key) else self._usual
        if not policy.cross_zone_fills:
            return Order.COPIES_FIRST
        return Order.DIRECT if self.links.prefers_origin(key.service.name) else Order.USUAL

    def spares_origin(self, key: CacheKey) -> bool:
        """Whether an object must not be fetched from the origin before a viewer requests it."""
        return self.order(key) is Order.COPIES_FIRST or self.links.is_congested(key.service.name)

    def _has_outage(self, key: CacheKey) -> bool:
        if not self.outages.has_any:  # this runs for every hit
            return False
        return self.outages.covers(key.service.name, key.path, self._streams.source_of(key).stream)


def _stale_policy(policy: DegradationPolicy) -> StalePolicy:
    return StalePolicy(
        stale_s=policy.stale_s,
        patience_s=StalePolicy().patience_s if policy.cross_zone_fills else _ORIGIN_TIMEOUT_S,
    )
