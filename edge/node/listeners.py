"""Binds the sockets of a node, and creates the member record with their addresses."""

import logging
import socket
import time
from contextlib import ExitStack
from dataclasses import dataclass

from edge.config import Config
from edge.config.dns import address_tags
from edge.dns.http3 import HTTP3_TAG, announces_http3
from edge.model import (
    PEER_URL_TAG,
    PROTOCOL,
    PROTOCOL_TAG,
    TAGS_MAX,
    ZONE_URL_TAG,
    Address,
    ConfigError,
    Member,
    Status,
    first_incarnation,
)
from edge.net.congestion import use_bbr
from edge.net.sockets import bind, local_address, resolve

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Sockets:
    """The bound sockets of a node."""

    gossip: socket.socket
    backup: socket.socket | None
    public: socket.socket
    proxied: socket.socket | None  # for the PROXY protocol
    admin: socket.socket
    agent: socket.socket | None  # for HAProxy's agent-check
    dns: tuple[socket.socket, ...]


def bind_sockets(config: Config, undo: ExitStack) -> Sockets:
    """Bind all sockets; `undo` closes them if a later step of the start fails.

    Raises:
        ConfigError: an address is invalid or in use.
    """

    def bound(address: str, field: str, kind: socket.SocketKind) -> socket.socket:
        return undo.enter_context(bind(Address.parse(address, field), field, kind))

    gossip = config.gossip.bind
    backup = config.gossip.backup_bind
    is_embedded = config.cache.backend == "embedded"
    public = (config.public.bind, "public.bind") if is_embedded else (config.nginx.bind, "nginx.bind")
    proxied = config.public.proxy_protocol_bind if is_embedded else ""
    sockets = Sockets(
        bound(gossip, "gossip.bind", socket.SOCK_DGRAM),
        bound(backup, "gossip.backup_bind", socket.SOCK_DGRAM) if backup else None,
        bound(*public, socket.SOCK_STREAM),
        bound(proxied, "public.proxy_protocol_bind", socket.SOCK_STREAM) if proxied else None,
        bound(config.admin.bind, "admin.bind", socket.SOCK_STREAM),
        bound(agent, "public.agent_bind", socket.SOCK_STREAM)
        if (agent := config.public.agent_bind)
        else None,
        tuple(
            undo.enter_context(_bind_dns(address, kind))
            for address in config.dns.bind
            for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM)
        ),
    )
    if is_embedded and (warning := use_bbr(filter(None, (sockets.public, sockets.proxied)))):
        log.warning("%s", warning)
    return sockets


def _bind_dns(address: str, kind: socket.SocketKind) -> socket.socket:
    try:
        return bind(Address.parse(address, "dns.bind"), "dns.bind", kind, reports_errors=False)
    except ConfigError as error:  # resolvers ask at port 53, so another port is no remedy
        hint = (
            "name one address of this machine that no resolver listens at; port 53 needs CAP_NET_BIND_SERVICE"
        )
        raise ConfigError(error.field, error.problem, hint) from None


def create_member(config: Config, sockets: Sockets) -> Member:
    """Create this node's member record.

    Raises:
        ConfigError: an advertised address cannot be resolved.
    """
    node = config.node
    gossip = config.gossip
    address = _advertised(gossip.advertise, "gossip.advertise", sockets.gossip)
    backup = _advertised(gossip.backup_advertise, "gossip.backup_advertise", sockets.backup)
    public = public_address(config, sockets)
    urls = {PEER_URL_TAG: config.public.peer_advertise, ZONE_URL_TAG: config.public.zone_advertise}
    tags = (
        node.tags | {tag: url for tag, url in urls.items() if url} | address_tags(config.dns, config.public)
    )
    tags[PROTOCOL_TAG] = PROTOCOL
    if announces_http3(config) and len(tags) < TAGS_MAX:
        tags[HTTP3_TAG] = "1"
    return Member(
        name=node.name,
        incarnation=first_incarnation(time.time()),
        status=Status.ALIVE,
        host=address.host,
        port=address.port,
        admin=config.admin.advertise or f"{config.admin.scheme}://{local_address(sockets.admin)}",
        public=config.public.advertise or f"{config.public.scheme}://{public}",
        region=node.region,
        zone=node.zone,
        isp=node.isp,
        tags=tags,
        backup_host=backup.host,
        backup_port=backup.port,
    )


def public_address(config: Config, sockets: Sockets) -> Address:
    """Where this process or nginx listens for viewers."""
    if config.cache.backend == "embedded":
        return local_address(sockets.public)
    return Address.parse(config.public.bind, "public.bind")


def _advertised(given: str, field: str, sock: socket.socket | None) -> Address:
    """The address that other nodes use: the setting, or else the socket's; port 0 without a socket."""
    if sock is None:
        return Address("", 0)
    bound = local_address(sock)
    if not given:
        return bound
    numeric = resolve(Address.parse(given, field), field, socket.SOCK_DGRAM).address
    return Address(numeric.host, numeric.port or bound.port)
