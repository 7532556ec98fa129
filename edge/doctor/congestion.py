"""Says with which congestion control a server sends to this machine."""

from edge.doctor.nodes import NodeAnswer
from edge.doctor.report import Diagnosis, Level
from edge.doctor.urls import origin_of
from edge.net.congestion import BBR, MAKE_BBR_DEFAULT


def check_congestion_control(report: Diagnosis, node: NodeAnswer) -> None:
    """Report what the accepted socket uses. It is read here if it is on this machine, or else by the node."""
    echo = node.echo
    reply = node.reply
    origin = origin_of(reply.url)
    has_proxy = echo.from_trusted_proxy or bool(echo.ignored_headers)
    name = report.quote(reply.congestion_control or ("" if has_proxy else echo.congestion_control))
    if not name:
        reason = "a proxy accepts the connection" if has_proxy else "the node does not report it"
        text = f"The congestion control of {origin} is not known, because {reason}."
        remedy = "Run this command on the machine that accepts viewers' connections, or `ss -ti` there."
        report.add("note", "transport", text, remedy, cause=reason)
        return
    text = f"{origin} sends to this machine with {name}."
    if not reply.congestion_control and echo.address.removeprefix("::ffff:") != reply.local_address:
        text = f"The node at {origin} sends with {name} to {report.quote(echo.address)}, which is a NAT or a proxy."
    if name.startswith(BBR):
        report.add("ok", "transport", text, cause=name)
        return
    level: Level = "warning"
    text += " With BBR, viewers get a higher bitrate under packet loss."
    if reply.congestion_control:
        level = "note"
        text += " This connection is local, so it does not show the effect of `edge tune-tcp`."
    remedy = f"Run `{MAKE_BBR_DEFAULT}` on the server. For Kubernetes, see docs/tls.md."
    report.add(level, "transport", text, remedy, cause=name if reply.congestion_control else origin)
