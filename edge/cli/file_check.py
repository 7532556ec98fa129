"""Reads the files of a node as its start does, without binding a port or writing anything."""

import logging
import os
import pathlib
from typing import NamedTuple

from edge.admin.auth import AdminAuthorizer
from edge.config import Config
from edge.decide.viewers.sites import Sites
from edge.dns.records import read_records
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.log_file import check_path
from edge.net.tls import PublicTls
from edge.node.build import create_services, create_verifiers
from edge.node.cdns import Cdns
from edge.node.identity import read_key_file, read_ring
from edge.node.orders.cdn_requests import read_purge_token
from edge.node.orders.event_handlers import parse_handlers
from edge.public.viewers.geo import Locator
from edge.public.viewers.proxies import Proxies
from edge.public.viewers.restrictions import PlaceGuard

log = logging.getLogger(__name__)


class Checked(NamedTuple):
    """How many of each the files have."""

    services: int
    cdns: int


def check_files(config: Config) -> Checked:
    """Read all files that the settings, services and CDNs name. What is only doubtful is logged as a warning.

    Raises:
        ConfigError: one of them cannot be used.
    """
    Proxies(config.routing)
    AdminAuthorizer(config.admin)
    tls = PublicTls(config.public, ClientTls())
    read_ring(config)
    _check_identity(config)
    if config.log.access_path:
        check_path(config.log.access_path, "log.access_path")
    disk = config.cache.disk_path
    if os.path.lexists(disk) and not os.access(disk, os.W_OK):  # systemd may create a missing one
        raise ConfigError("cache.disk_path", f"{disk} cannot be written", "give it to the node's user")
    if config.dns.records_file:
        read_records(config.dns)
    parse_handlers(config.node.event_handlers)
    cdns = Cdns(lambda _: None)
    services = create_services(config, create_verifiers(config), cdns, tls)
    for cdn in cdns.configured:
        read_purge_token(cdn)  # a node reads it only for a purge
    node = config.node
    zones, regions, providers = ((name,) if name else () for name in (node.zone, node.region, node.isp))
    locator = Locator(config.routing)
    PlaceGuard(locator, services.protection.restricted).warn_if_blind()
    for warning in locator.warnings(Sites(zones, regions, providers), is_whole_cluster=False):
        log.warning("%s", warning)
    return Checked(len(services.table.services), len(cdns.configured))


def _check_identity(config: Config) -> None:
    """Read the node's key; or find out whether a node could create it."""
    name = config.identity.file
    if config.identity.signatures == "off" or not name:
        return
    path = pathlib.Path(name)
    if path.exists():
        read_key_file(name, "identity.file")
    elif not (path.parent.is_dir() and os.access(path.parent, os.W_OK)):
        raise ConfigError("identity.file", f"{name} cannot be created", "name a file in a writable folder")
