"""Compares the address and the scheme that a node sees with those that this machine has used."""

from edge.doctor.addresses import PUBLIC, reach_of
from edge.doctor.nodes import NodeAnswer
from edge.doctor.report import Diagnosis, Level
from edge.doctor.urls import origin_of

_EFFECT = "All its viewers then count as one, have its location, and share one limit of connections."


def check_proxy(report: Diagnosis, node: NodeAnswer) -> None:
    """Report a proxy in front of a node that hides the viewer's address or scheme."""
    echo = node.echo
    origin = origin_of(node.reply.url)
    address = report.quote(echo.address)
    scheme = origin.partition(":")[0]
    if fault := _address_fault(report, node):
        level, text, remedy = fault
        report.add(level, "proxy", f"{text} {_EFFECT}", remedy, cause=address)
    if scheme == "https" and echo.scheme != scheme:
        report.add(
            "warning",
            "proxy",
            f"Viewers use https at {origin}, but the node sees http. Tokens that are signed for https may be refused, "
            "and cookies are not marked Secure.",
            "Let the proxy send X-Forwarded-Proto, and list it in routing.trusted_proxies.",
            cause="scheme",
        )
    country = f" in {report.quote(echo.country)}" if echo.country else ""
    way = ", through a trusted proxy" if echo.from_trusted_proxy else ""
    report.add("ok", "proxy", f"Nodes see this machine as {address}{country}{way}.", cause="address")


def _address_fault(report: Diagnosis, node: NodeAnswer) -> tuple[Level, str, str] | None:
    echo = node.echo
    origin = origin_of(node.reply.url)
    address = report.quote(node.echo.address)
    if echo.ignored_headers and echo.from_trusted_proxy:
        return (
            "problem",
            f"The proxy at {origin} names viewers in {report.quote(echo.ignored_headers[0])}, "
            "which the node does not read.",
            "Let routing.address_header and the proxy use the same header: X-Forwarded-For or Forwarded.",
        )
    if echo.ignored_headers or echo.address_is_proxy:
        return (
            "problem",
            f"Requests to {origin} pass a proxy at {address}, which the node does not trust.",
            f"If the proxy is yours, add {address} or its network to routing.trusted_proxies on all nodes.",
        )
    # A public address that differs is normal: that of this machine's router.
    if echo.address.removeprefix("::ffff:") != node.reply.local_address and reach_of(echo.address) != PUBLIC:
        return (
            "warning",
            f"The node at {origin} sees {address}, but this machine is {node.reply.local_address}. That may be a proxy "
            "that does not name viewers.",
            "Let it send X-Forwarded-For, or the PROXY protocol to public.proxy_protocol_bind, and list it in "
            "routing.trusted_proxies. If it is only this machine's own router (NAT), nothing is wrong.",
        )
    return None
