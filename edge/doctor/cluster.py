"""Says whether the whole cluster would survive one fault, from what its nodes say about themselves."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

import aiohttp
from msgspec import Struct

from edge.decide.origins.stream_checks import StateAtOrigin, StreamCheck
from edge.doctor.certificates import check_dates
from edge.doctor.failover import SET_ADDRESS, check_reserve, check_stream
from edge.doctor.members import AdminError, ListedMember, ListedView, check_bandwidth, fetch_json
from edge.doctor.report import Diagnosis, Level
from edge.model import shorten_names
from edge.node.survey import (
    CLUSTER_KEYS,
    SIGNING_KEYS,
    SURVEY_MAX_S,
    SURVEY_PATH,
    VERSION,
    ClusterSurvey,
    NodeSurvey,
)

_STREAMS_MAX = 4  # that are checked: those of scheduled events, then the most watched
_REMEDIES = {  # of differences
    VERSION: "Finish the upgrade.",
    CLUSTER_KEYS: "Finish the change of keys; `edge keys list` shows how far it is.",
    SIGNING_KEYS: "Add or remove the key on all nodes; `edge signing-keys list` shows who has it.",
}
_SAME_SETTINGS = (
    "Give these nodes the same settings. With a cluster file, install all folders that have changed."
)


class _Event(Struct):
    paths: list[str]


class _Schedule(Struct):
    events: list[_Event]


async def examine_cluster(http: aiohttp.ClientSession, admin: str) -> Diagnosis:
    """Examine the cluster of the node with an admin port."""
    report = Diagnosis()
    try:
        view = await fetch_json(http, admin, "/v1/view", ListedView)
        schedule = await fetch_json(http, admin, "/v1/schedule", _Schedule)
        nodes = (await fetch_json(http, admin, SURVEY_PATH, ClusterSurvey, SURVEY_MAX_S + 2)).nodes
    except AdminError as error:
        remedy = "Run this with sudo on a node of this version, or set --admin and --token-file."
        report.add("problem", "cluster", f"The admin port {error}.", remedy)
        return report
    _check_members(report, view.members, nodes)
    _check_equal(report, {name: node.shared for name, node in nodes.items()})
    for zone in sorted({member.zone for member in view.members}):
        names = [member.name for member in view.members if member.zone == zone and member.name in nodes]
        _check_equal(report, {name: nodes[name].shared_in_zone for name in names})
    for address in view.viewers.addresses:
        remedy = "Check HAProxy and keepalived there, or the load balancer that has this address."
        report.add("problem", "failover", f"{address.text}.", remedy)
    _check_ways_in(report, view.members, nodes)
    _check_origins(report, nodes)
    for node in nodes.values():
        for whose, validity in node.certificates.items():
            check_dates(report, whose, validity.begins, validity.ends, "problem")
    scheduled = [path for event in schedule.events for path in event.paths]
    watched = [one.stream for one in view.viewers.by_stream if one.stream.startswith("/")]
    paths = list(dict.fromkeys(scheduled + watched))[:_STREAMS_MAX]
    checks = await asyncio.gather(
        *(check_stream(report, http, admin, path, level="problem") for path in paths)
    )
    _check_streams(report, [check for found in checks for check in found], view.members, nodes)
    check_bandwidth(report, view)
    return report


def _check_members(
    report: Diagnosis, members: Sequence[ListedMember], nodes: Mapping[str, NodeSurvey]
) -> None:
    for member in members:
        name = member.name
        if member.status != "alive":
            remedy = f"Start it. If it is gone for good, run `edge members forget {name}`."
            report.add("problem", "cluster", f"{name} is missing ({member.status}).", remedy)
        elif name not in nodes:
            remedy = "Update it if it has an earlier version. Check its public port, and its clock."
            report.add("problem", "cluster", f"{name} is alive, but gives no answer.", remedy)
        elif problem := nodes[name].problem:
            report.add("problem", "cluster", f"{name}: {problem}.", "Its log says more: journalctl -u edge")
    if len(members) == 1:
        report.add("problem", "cluster", f"{members[0].name} is the only node.", "Add a second one.")
    report.add("ok", "cluster", f"All {len(members)} members are alive and ready.")


def _check_equal(report: Diagnosis, by_node: Mapping[str, Mapping[str, str]]) -> None:
    holders = defaultdict[str, dict[str, list[str]]](dict)  # by name and value
    for node, values in sorted(by_node.items()):
        for name, value in values.items():
            holders[name].setdefault(value, []).append(node)
    for name, by_value in holders.items():
        if len(by_value) > 1:
            parts = (
                f"{report.quote(value) or 'none'} on {shorten_names(nodes)}"
                for value, nodes in by_value.items()
            )
            text = f"Nodes differ in {name}: {'; '.join(parts)}."
            report.add("problem", "settings", text, _REMEDIES.get(name, _SAME_SETTINGS))
    report.add("ok", "settings", "All nodes have the same version and keys, and agree in their settings.")


def _check_ways_in(
    report: Diagnosis, members: Iterable[ListedMember], nodes: Mapping[str, NodeSurvey]
) -> None:
    by_url = defaultdict[str, list[ListedMember]](list)
    for member in members:
        if member.name in nodes and member.load and member.load.capacity:
            by_url[member.zone_url].append(member)
    if without := [member.name for member in by_url.pop("", ())]:
        text = (
            f"Viewers have a single way in: without a zone address, they depend on {shorten_names(without)}."
        )
        report.add("problem", "failover", text, SET_ADDRESS)
    if any(node.name_servers == 1 for node in nodes.values()):
        text = "Viewers have a single way in: the domain has one name server."
        report.add("problem", "failover", text, "Add one in another zone: name_servers, or dns.servers.")
    for url, behind in sorted(by_url.items()):
        check_reserve(report, url, behind)
        surveys = [nodes[member.name] for member in behind]
        seen = [item for node in surveys for item in (node.balancers or {}).items()]
        alive = {address for address, lives in seen if lives}
        dead = sorted({address for address, _ in seen} - alive)
        for address in dead:
            text = f"The balancer {address} of {url} is dead."
            report.add("problem", "failover", text, "Start its host, or HAProxy there.")
        if all(node.balancers is None for node in surveys):
            text = f"Whether a second machine would take over {url} is not known: no HAProxy asks its nodes."
            report.add("note", "failover", text)
        elif len(alive) + len(dead) < 2:
            text = f"Viewers have a single way in: {url} has {'only one' if seen else 'no'} balancer."
            remedy = "Run two, with keepalived: `balancers` in the cluster file."
            report.add("problem", "failover", text, remedy)
        else:
            report.add("ok", "failover", f"{url} has {len(alive)} balancers and {len(behind)} nodes.")


def _check_origins(report: Diagnosis, nodes: Mapping[str, NodeSurvey]) -> None:
    for url in sorted({url for node in nodes.values() for url in node.origins}):
        if failing := sorted(name for name, node in nodes.items() if node.origins.get(url) is False):
            text = f"The origin {url} is dead for {shorten_names(failing)}."
            remedy = "Start it, and check the network on the way. If it is gone, take it out of the origins."
            report.add("problem", "backup", text, remedy)


def _check_streams(
    report: Diagnosis,
    checks: Sequence[StreamCheck],
    members: Iterable[ListedMember],
    nodes: Mapping[str, NodeSurvey],
) -> None:
    if not any(check.origins and check.origins[0].state is StateAtOrigin.LIVE for check in checks):
        text = "Encoders and HTTP/2 were not checked, because no live stream is watched or scheduled."
        report.add(
            "warning", "encoders", text, "Start the stream, and name it with `edge schedule add --path`."
        )
    for check in (check for check in checks if check.is_low_latency):
        for member in (member for member in members if member.name in nodes):
            url = member.zone_url or member.public
            protocols = nodes[member.name].protocols
            level: Level = "problem" if protocols else "warning"
            if protocols != ["h2"]:
                state = "has no HTTP/2" if protocols else "could not be checked for HTTP/2"
                text = f"{url} {state}. Apple's players need it for the low latency of {check.stream}."
                remedy = "Serve viewers over TLS, with HAProxy 3.0 or later, or with nginx."
                report.add(level, "transport", text, remedy, cause=url)
