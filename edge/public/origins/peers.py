"""Requests between nodes: how they authenticate each other, and which nodes a missing object is requested from."""

import hmac
import secrets
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass, replace
from typing import Protocol
from urllib.parse import urlsplit

from edge.cache.upstream.sources import Cluster
from edge.config.checks import is_loopback
from edge.decide.origins.placement import FillSource, Order, fill_sources, without_failing
from edge.http_client import ClientTls
from edge.model import Status
from edge.state.view import ClusterView
from edge.wire import peer_auth
from edge.wire.keys import KeyRing


class Rings(Protocol):
    """See `edge.gossip.keys.Keys`."""

    @property
    def ring(self) -> KeyRing:
        """The cluster's keys."""

    def ring_for(self, name: str) -> KeyRing:
        """The same, with one first that the node with this name has."""


@dataclass(eq=False, repr=False)
class PeerAuth:
    """Authenticates HTTP requests between nodes with the cluster's keys."""

    name: str  # of this node
    cluster: str  # name of the cluster
    keys: Rings  # the cluster's keys, and which of them each node has
    view: Callable[[], ClusterView]  # the current state of the cluster
    wall: Callable[[], float] = time.time  # the cluster's time, seconds since 1970
    _: KW_ONLY
    # The `peer_auth.HEADER` of this node's requests to itself, if another process has chosen it
    own_field: str = ""

    def __post_init__(self) -> None:
        self.own_field = self.own_field or secrets.token_hex(16)  # secret also in a cluster without keys

    def header_for(self, target: str) -> str:
        """The value of the `peer_auth.HEADER` field in a request to the node `target`."""
        return peer_auth.create_header(
            self.keys.ring_for(target), self.cluster, self.name, target, self.wall()
        )

    def sign_answer(self, question: str, target: str, body: bytes) -> str:
        """The value of the field in the response to a request for `target`, which had the value `question`."""
        key = self.keys.ring_for(question.partition(";")[0]).keys[0]
        return peer_auth.sign_answer(key, question, target, body)

    def is_answer(self, field: str, question: str, target: str, body: bytes) -> bool:
        """Whether the field of a response is from `sign_answer` at another node."""
        valid = (peer_auth.sign_answer(key, question, target, body) for key in self.keys.ring.keys)
        return field.isascii() and any(hmac.compare_digest(expected, field) for expected in valid)

    def is_peer(self, field: str, address: str) -> bool:
        """Whether a request with this value of `peer_auth.HEADER`, from this address, is from a node."""
        if field.isascii() and hmac.compare_digest(field, self.own_field):  # from this node itself
            return True
        ring = self.keys.ring
        source = peer_auth.verify_header(field, ring, self.cluster, self.name, self.wall())
        if not source:
            return False
        if ring.secret:  # the cluster has keys, so a valid value proves it
            return True
        # Without keys, anybody can compute the value. But then all nodes are on one machine, so the address tells.
        view = self.view()
        own_hosts = (urlsplit(node.member.public).hostname for node in view.nodes)
        is_member = source != self.name and view.node(source) is not None
        return is_member and (is_loopback(address) or address in own_hosts)


@dataclass(eq=False, repr=False)
class FillSources:
    """Chooses the nodes from which a missing object is requested."""

    view: Callable[[], ClusterView]  # the current state of the cluster
    shield_zone: str = ""  # the zone that fetches for all others; empty: none
    clock: Callable[[], float] = time.monotonic  # seconds, monotonic

    def __post_init__(self) -> None:
        self._cached_view: tuple[float, ClusterView] | None = None  # with the time at which it expires

    def __call__(
        self,
        path: str,
        hops: Sequence[str],
        failing: Collection[str] = (),
        order: Order = Order.USUAL,
    ) -> Iterator[FillSource]:
        """Yield the sources to try for an object, in order, as `fill_sources` does. The `failing` ones come last.

        `hops` names the nodes that the request has passed. In `failing`, the name "" stands for the origin.
        """
        asked = set()
        view = without_failing(self._recent_view(), failing)
        for source in fill_sources(view, path, hops, order=order, shield_zone=self.shield_zone):
            asked.add(source.node)
            yield source
        if failing:  # they may still be better than nothing
            for source in fill_sources(self._recent_view(), path, hops, shield_zone=self.shield_zone):
                if source.node not in asked:
                    yield replace(source, is_extra=True)

    def as_cluster(self, zone: str, auth: PeerAuth, tls: ClientTls) -> Cluster:
        """What the cache of a node in `zone` needs to ask other nodes."""
        is_shielded = self.shield_zone not in ("", zone)
        return Cluster(
            self, auth.header_for, tls, self.is_remote, is_shielded=is_shielded, is_lost=self.is_lost
        )

    def is_lost(self, name: str) -> bool:
        """Whether a node is suspect or unreachable. One that has left still finishes its responses."""
        node = self._recent_view().node(name)
        return node is not None and not node.alive and node.member.status is not Status.LEFT

    def is_remote(self, name: str) -> bool:
        """Whether a name is that of a node in another zone."""
        view = self._recent_view()
        me = view.me
        other = view.node(name)
        return me is not None and other is not None and me.member.zone != other.member.zone

    def _recent_view(self) -> ClusterView:
        """The cluster as it was at most `ClusterView.max_age_s` ago."""
        now = self.clock()
        if self._cached_view is None or now >= self._cached_view[0]:
            view = self.view()
            self._cached_view = (now + view.max_age_s, view)
        return self._cached_view[1]
