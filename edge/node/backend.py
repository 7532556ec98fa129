"""The choice between the embedded backend and nginx. Only this module reads the setting `cache.backend`."""

import time
from collections.abc import Callable
from typing import NamedTuple

from edge.cache.backend import Backend
from edge.cache.cache import EdgeCache
from edge.cache.embedded import EmbeddedBackend
from edge.config import Config
from edge.decide.rendezvous import rank_nodes
from edge.model import Address
from edge.net.sockets import has_ipv6
from edge.nginx.backend import NginxBackend
from edge.public.audience import Audience
from edge.public.load_shedding import LoadShedder
from edge.state.traffic import Traffic
from edge.state.view import ClusterView


class PublicPort(NamedTuple):
    """The port on which this process serves viewers, or nginx on their behalf."""

    bind: str
    field: str  # the setting that `bind` comes from
    viewers_connect_to: str  # address of nginx; empty: viewers connect to this port
    uses_tls: bool  # False: nginx terminates TLS


def public_port(config: Config) -> PublicPort:
    """The public port of this process."""
    if config.cache.backend == "embedded":
        return PublicPort(config.public.bind, "public.bind", "", uses_tls=True)
    return PublicPort(config.nginx.bind, "nginx.bind", config.public.bind, uses_tls=False)


def create_backend(
    config: Config,
    cache: EdgeCache,
    traffic: Traffic,
    load_shedder: LoadShedder,
    audience: Audience,
    *,
    view: Callable[[], ClusterView],
) -> Backend:
    """Create the backend that `cache.backend` names."""
    if config.cache.backend == "embedded":
        return EmbeddedBackend(cache)
    address = _local(Address.parse(config.public.bind, "public.bind"))
    return NginxBackend(
        config.nginx,
        f"{config.public.scheme}://{address}",
        cache=cache,
        traffic=traffic,
        policy=lambda: load_shedder.policy,
        clock=time.monotonic,
        on_cmcd=audience.on_cmcd_log,
        other_node=lambda: neighbour_url(view()),
    )


def neighbour_url(view: ClusterView) -> str:
    """The URL of the node that takes this node's viewers if this one hangs; empty if there is none.

    It is a near one, and the same as long as that takes viewers.
    """
    me = view.node(view.self_name)
    if me is None:
        return ""
    others = rank_nodes(
        view.self_name, [node for node in view.nodes if node is not me and node.takes_viewers]
    )
    own, members = me.member, [node.member for node in others]
    members.sort(key=lambda one: (one.zone != own.zone, one.region != own.region))
    return members[0].public.rstrip("/") if members else ""


def _local(bound: Address) -> Address:
    """The address at which this machine reaches a server that may listen on all addresses."""
    loopback = {"0.0.0.0": "127.0.0.1", "::": "::1" if has_ipv6() else "127.0.0.1"}  # noqa: S104
    return Address(loopback.get(bound.host, bound.host), bound.port)
