"""The configuration of an HAProxy that has a zone's address, and proxies to the zone's nodes."""

import hashlib
import re
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import urlsplit

from edge.failover.rendering import render_template
from edge.failover.tickets import SOCKET_SUFFIX
from edge.model import Address, ConfigError, is_http_url, is_ip_address

AGENT_PORT = 7783
_SYSTEM_CAS = "@system-ca"
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]*")


class _Server(NamedTuple):
    name: str
    address: Address
    host: str  # for the Host field
    tls: str  # options of the line `server`


def haproxy_config(
    nodes: Sequence[str],
    *,
    bind: str,
    cert_file: str = "",
    ticket_keys: str = "",
    ca_file: str = "",
    tls_name: str = "",
    backups: Sequence[str] = (),
    rewrite_host: bool = False,
    agent_port: int = AGENT_PORT,
    stats_bind: str = "",
    metrics: tuple[Address, str] | None = None,
    user: str = "",
) -> str:
    """The text of haproxy.cfg, for HAProxy 2.6 or later.

    Args:
        nodes: URLs of the public ports of the zone's nodes, http or https.
        bind: host:port for viewers.
        cert_file: certificate for viewers, which turns on TLS. The key is in it, or in `cert_file`.key.
        ticket_keys: absolute path of the file that `update_ticket_keys` writes.
        ca_file: authorities of the certificates of nodes and backups; those of the system by default.
        tls_name: name in the certificates of nodes; by default the host of each URL, unless it is an IP address.
        backups: URLs of other zones, which get the requests while no node of this zone is ready.
        rewrite_host: whether requests to a backup have the host of its URL, and not that of the viewer.
        agent_port: port of `public.agent_bind` on all nodes.
        stats_bind: host:port of /stats and /metrics; none by default.
        metrics: a further address of /metrics, and the token that it needs.
        user: user that HAProxy changes to, if root starts it. With `haproxy`, also the group and root of its package.

    Raises:
        ConfigError: a value is wrong. Names its flag of `edge failover-config haproxy`.
    """
    if not nodes:
        raise ConfigError("--node", "is missing", "name each node of the zone, e.g. http://10.0.0.1:7780")
    for flag, name in (("--tls-name", tls_name), ("--user", user)):
        if name and not _NAME.fullmatch(name):
            raise ConfigError(flag, f"{name!r} is not a name", "use letters, digits, '.', '-' and '_'")
    if ticket_keys and not cert_file:
        raise ConfigError("--ticket-keys", "needs TLS", "add --cert-file")
    cas = _quoted(ca_file, "--ca-file") if ca_file else _SYSTEM_CAS
    return render_template(
        "haproxy.cfg",
        nodes=_servers(nodes, "--node", cas, tls_name),
        backups=_servers(backups, "--backup", cas, "", needs_name=rewrite_host),
        rewrite_host=rewrite_host,
        bind=_listen_address(bind, "--bind"),
        cert_file=cert_file and _quoted(cert_file, "--cert-file"),
        ticket_keys=ticket_keys and _quoted(ticket_keys, "--ticket-keys"),
        ticket_socket=_quoted(ticket_keys + SOCKET_SUFFIX, "--ticket-keys"),
        agent_port=agent_port,
        stats_bind=stats_bind and _listen_address(stats_bind, "--stats-bind"),
        metrics_bind=metrics and metrics[0],
        authorization_hash=metrics and hashlib.sha256(f"Bearer {metrics[1]}".encode()).hexdigest().upper(),
        user=user,
    )


def _servers(
    urls: Sequence[str], flag: str, cas: str, tls_name: str, *, needs_name: bool = False
) -> list[_Server]:
    servers: dict[str, _Server] = {}
    for url in urls:
        parts = urlsplit(url) if is_http_url(url) else None
        if not parts or not parts.hostname or parts.path.strip("/") or "@" in parts.netloc or parts.port == 0:
            hint = "write http(s)://host:port without a path, e.g. http://10.0.0.1:7780"
            raise ConfigError(flag, f"{url!r} is not the URL of a server", hint)
        has_tls = parts.scheme == "https"
        address = Address.parse(str(Address(parts.hostname, parts.port or (443 if has_tls else 80))), flag)
        if needs_name and is_ip_address(address.host):
            raise ConfigError(flag, f"{url!r} has no host name for --rewrite-host", "use the zone's name")
        without_interface = Address(address.host.partition("%")[0], address.port)
        host = str(without_interface).removesuffix(":443" if has_tls else ":80")
        name = re.sub(r"[^a-z0-9.:-]", "_", f"{address.host}:{address.port}")
        if name in servers:
            raise ConfigError(flag, f"{address} is named twice", "name each server once")
        tls = _tls_options(address, flag, cas, tls_name) if has_tls else ""
        servers[name] = _Server(name, address, host, tls)
    return list(servers.values())


def _tls_options(address: Address, flag: str, cas: str, tls_name: str) -> str:
    options = f" ssl verify required ca-file {cas}"
    if name := tls_name or ("" if is_ip_address(address.host) else address.host):
        return f"{options} sni str({name}) check-sni {name} verifyhost {name}"
    if cas == _SYSTEM_CAS:  # any public certificate would be accepted
        names = "--tls-name with the name in its certificate" if flag == "--node" else "its host name"
        hint = f"give {names}, or --ca-file with an authority of your own"
        raise ConfigError(flag, f"HAProxy cannot check a certificate for the IP address {address.host}", hint)
    return options


def _listen_address(text: str, flag: str) -> Address:
    address = Address.parse(text, flag)
    if not is_ip_address(address.host) or not address.port:
        raise ConfigError(
            flag, f"{text!r} is not an IP address with a port", "use e.g. 0.0.0.0:443 or [::]:443"
        )
    return address


def _quoted(path: str, flag: str) -> str:
    """A path as one word. Between single quotes, HAProxy expands no variables and sees no comments."""
    if not path.isprintable():
        raise ConfigError(flag, f"{path!r} has a control character", "rename the file")
    return "'" + path.replace("'", r"'\''") + "'"
