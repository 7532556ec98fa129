"""Says whether viewers would go on watching if one machine lost power, or the encoder died."""

from collections.abc import Sequence
from urllib.parse import urlencode

import aiohttp

from edge.decide.origins.stream_checks import (
    CHECK_MAX_S,
    CHECKS_PATH,
    MEANINGS,
    AtOrigin,
    StateAtOrigin,
    StreamCheck,
    StreamChecks,
)
from edge.doctor.members import AdminError, ListedMember, fetch_json
from edge.doctor.nodes import NodeAnswer, Nodes
from edge.doctor.report import Diagnosis, Level
from edge.doctor.urls import origin_of, resolve, shown
from edge.http.marks import ROUTE_PATH

ADDRESSES_MAX = 16  # that are checked
_STALLS = "The stream would stall if a machine lost power:"
SET_ADDRESS = (
    "Put a load balancer or floating addresses in front of each zone (`edge failover-config`), and set "
    "public.zone_advertise."
)


async def check_failover(
    report: Diagnosis, nodes: Nodes, entry: str, used: Sequence[NodeAnswer], members: Sequence[ListedMember]
) -> None:
    """Check the zone addresses.

    Args:
        report: gets the findings.
        nodes: asks the addresses.
        entry: the URL that the player was given.
        used: the nodes that have answered the player.
        members: all that are alive; empty if they are not known.
    """
    by_node = {node.echo.node: node.echo.zone_address for node in used} | {
        member.name: member.zone_url for member in members
    }
    addresses = sorted(set(by_node.values()) - {""})
    if without := sorted(name for name, url in by_node.items() if not url):
        text = f"{_STALLS} {report.quote(without[0])} has no zone address, so its viewers wait for a timeout."
        report.add("warning" if addresses else "note", "failover", text, SET_ADDRESS)
    for member in members:
        if member.zone_url and origin_of(entry) == _origin(member.public) != _origin(member.zone_url):
            effect = (
                "new viewers could not start" if ROUTE_PATH in entry else "its viewers depend on that machine"
            )
            text = f"The URL leads only to {report.quote(member.name)}. If that lost power, {effect}."
            report.add(
                "warning", "failover", text, f"Give players {report.quote(member.zone_url)}{ROUTE_PATH}/…."
            )
    for address in addresses[:ADDRESSES_MAX]:
        if await _leads_to_its_nodes(report, nodes, address) and members:
            check_reserve(report, address, [member for member in members if member.zone_url == address])
    if addresses and not members:
        text = "Nodes have a zone address. With --admin, it is checked that each could lose a node."
        report.add("note", "failover", text)
    elif addresses:
        text = (
            "The stream would survive the loss of a node: each zone address has others with room for its viewers. "
            "Without a URL, this command also checks the load balancers."
        )
        report.add("ok", "failover", text)


async def _leads_to_its_nodes(report: Diagnosis, nodes: Nodes, address: str) -> bool:
    found = await nodes.ask(address, "public.zone_advertise") if _origin(address) else None
    if found and found.echo.zone_address == address:
        return True
    what = (
        f"leads to {report.quote(found.echo.node)}, which has another one"
        if found
        else "does not lead to a node"
    )
    remedy = "Check public.zone_advertise, and the servers of the load balancer. It must pass /v1/."
    report.add("problem", "failover", f"The zone address {report.quote(address)} {what}.", remedy)
    return False


def check_reserve(report: Diagnosis, address: str, members: Sequence[ListedMember]) -> None:
    """Check that the members behind a zone address could lose one of them."""
    loads = [member.load for member in members if member.load and member.load.capacity and member.load.health]
    viewers = sum(load.streams for load in loads)
    left = sum(load.capacity for load in loads) - max((load.capacity for load in loads), default=0)
    if len(loads) < 2:
        text = f"{_STALLS} fewer than two nodes take viewers at {shown(address)}."
        report.add("warning", "failover", text, "Start a missing node of that zone, or add one.")
    elif viewers > left:
        text = f"{_STALLS} {shown(address)} has {viewers:,} viewers, and room for {left:,} without its largest node."
        report.add("warning", "failover", text, "Add a node to that zone.")


def _origin(url: str) -> str:
    """Scheme and host of a URL that a node has named; empty if it is none."""
    try:
        return origin_of(resolve("", url))
    except ValueError:
        return ""


_HELP = "docs/backup-encoders.md"


async def check_stream(
    report: Diagnosis, http: aiohttp.ClientSession, admin: str, path: str, host: str = "", *, level: Level
) -> list[StreamCheck]:
    """Let a node ask its origins for a stream. `level` is that of a backup which could not take over."""
    target = f"{CHECKS_PATH}?{urlencode({'stream': path, 'host': host})}"
    try:
        checks = await fetch_json(http, admin, target, StreamChecks, CHECK_MAX_S + 2)
    except AdminError as error:
        report.add("note", "encoders", f"Not checked: the admin port {error}.")
        return []
    for check in checks.streams:
        if check.origins and check.origins[0].state is StateAtOrigin.ENDED:
            continue  # a recording
        reason = report.quote(check.reason)
        backups = check.origins[1:]
        if check.noticed:
            report.add("ok", "encoders", "A dead encoder would be noticed.")
        elif check.noticed is None:
            report.add(
                "note", "encoders", f"It is unknown whether a dead encoder would be noticed: {reason}."
            )
        else:
            remedy = "Let the packager write a SegmentTimeline, or set origin_headers_file of the service."
            report.add("warning", "encoders", f"A dead encoder would not be noticed: {reason}.", remedy)
        if len(check.origins) == 1:
            report.add("note", "backup", "The stream has no backup.", f"Add a second origin ({_HELP}).")
        for backup in backups:
            _report_backup(report, backup, level if check.noticed else "warning")
    return checks.streams


def _report_backup(report: Diagnosis, backup: AtOrigin, level: Level) -> None:
    text = f"The backup {report.quote(backup.url)} {MEANINGS[backup.state]}"
    if backup.state is not StateAtOrigin.LIVE:
        remedy = "Check that its encoder runs, and that it publishes the same paths and accepts the same credentials."
        report.add(
            "warning" if backup.state is StateAtOrigin.UNPROVEN else level, "backup", f"{text}.", remedy
        )
    elif backup.aligned is False:
        remedy = f"After a move, players may have to load the stream anew. Align the encoders ({_HELP})."
        report.add("warning", "backup", f"{text}, but is not aligned.", remedy)
    else:
        report.add("ok", "backup", f"{text}, and is aligned." if backup.aligned else f"{text}.")
