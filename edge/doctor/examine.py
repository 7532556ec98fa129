"""Runs all checks."""

import asyncio
import re
import ssl
from collections.abc import Awaitable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from urllib.parse import unquote, urlsplit

import aiohttp

from edge.dns.explain import DnsExplanation
from edge.doctor import clocks, proxies
from edge.doctor.addresses import Addresses
from edge.doctor.congestion import check_congestion_control
from edge.doctor.failover import check_failover, check_stream
from edge.doctor.members import (
    AdminError,
    ListedMember,
    ListedView,
    check_bandwidth,
    check_members,
    fetch_json,
)
from edge.doctor.name_servers import check_name_servers
from edge.doctor.nodes import NodeAnswer, Nodes
from edge.doctor.playback import PlaybackCheck
from edge.doctor.report import Diagnosis
from edge.doctor.transport import open_client
from edge.doctor.urls import origin_of
from edge.doctor.viewer import Viewer
from edge.http.marks import path_to_sign, without_tokens
from edge.model import host_of
from edge.public.viewers.echo import ECHO_PATH

PLAY_MAX_S = 60.0
ASK_MAX_S = 30.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Admin:
    """An admin port."""

    http: aiohttp.ClientSession
    url: str
    is_given: bool  # False: it is the default, which may be closed, or belong to another cluster


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """What to play, and how. For the fields see `Viewer`."""

    url: str  # resolved
    tls: ssl.SSLContext
    site: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)


async def examine(options: Options, admin: Admin) -> Diagnosis:
    """Play the stream and ask the nodes. It ends within `PLAY_MAX_S` and `ASK_MAX_S`."""
    report = Diagnosis(_secrets(options))
    # Players in pages of other sites send no cookies by default.
    keeps_cookies = options.site in ("", origin_of(options.url))
    async with (
        open_client(options.tls, keeps_cookies=keeps_cookies) as http,
        open_client(options.tls, keeps_cookies=keeps_cookies) as other_http,
    ):
        viewer = Viewer(
            http, report, Addresses(report, options.url), options.url, options.site, options.headers
        )
        other = replace(viewer, http=other_http, user_agent="edge-doctor (second viewer)")
        nodes = Nodes(viewer)
        await _within(PLAY_MAX_S, report, "Playing", PlaybackCheck(viewer, nodes).play(other))
        await _within(ASK_MAX_S, report, "Asking the nodes", _ask_nodes(viewer, nodes, admin))
    viewer.addresses.summarize()
    for node in nodes.answers:
        proxies.check_proxy(report, node)
        check_congestion_control(report, node)
    clocks.check_nodes(report, nodes.answers)
    if viewer.servers and not nodes.answers:
        text = f"Clocks and proxies were not checked: {ECHO_PATH} does not lead to a node."
        report.add("note", "cluster", text)
    if viewer.servers and not options.site:
        report.add("note", "cors", "Not checked. --site plays as a page of your site does.")
    return report


async def _within(limit_s: float, report: Diagnosis, name: str, checks: Awaitable[None]) -> None:
    try:
        async with asyncio.timeout(limit_s):
            await checks
    except TimeoutError:
        remedy = "Responses are too slow. Check this machine's connection, `edge top` and `edge origins`."
        report.add("problem", "playback", f"{name} has not ended within {limit_s:.0f} s.", remedy)


async def _ask_nodes(viewer: Viewer, nodes: Nodes, admin: Admin) -> None:
    await asyncio.gather(*(nodes.behind(url) for url in viewer.servers.values()))
    used = nodes.answers
    members = await _list_members(viewer.report, used, admin)
    checks = [_check_dns(viewer, admin, is_its_cluster=members is not None)]
    if members is not None:
        checks += [check_members(viewer.report, nodes, members), _check_encoders(viewer, nodes, admin)]
    elif used:
        viewer.report.add(
            "note", "encoders", "Not checked. With --admin, a node asks the origin and its backups."
        )
    await asyncio.gather(*checks)
    alive = [member for member in members or () if member.status == "alive"]
    await check_failover(viewer.report, nodes, viewer.entry, used, alive)


async def _check_encoders(viewer: Viewer, nodes: Nodes, admin: Admin) -> None:
    node = await nodes.behind(viewer.entry) if viewer.servers else None
    prefix = urlsplit(node.reply.url).path.removesuffix(ECHO_PATH) if node else ""
    url = urlsplit(viewer.entry)
    path = without_tokens(
        path_to_sign(url.path.removeprefix(prefix), url.query)
    )  # a proxy removes the prefix
    await check_stream(viewer.report, admin.http, admin.url, path, url.netloc, level="warning")


async def _check_dns(viewer: Viewer, admin: Admin, *, is_its_cluster: bool) -> None:
    """Without a delegation no node has answered the player. Then the domain shows that it is the same cluster."""
    with suppress(AdminError):
        cluster = await fetch_json(admin.http, admin.url, "/v1/dns", DnsExplanation)
        is_in_domain = f".{host_of(origin_of(viewer.entry))}".endswith(f".{cluster.domain}")
        if cluster.domain and (is_its_cluster or is_in_domain):
            await check_name_servers(viewer.report, cluster)


async def _list_members(report: Diagnosis, used: list[NodeAnswer], admin: Admin) -> list[ListedMember] | None:
    """The members of the cluster that has answered the player; None if they are not known."""
    try:
        view = await fetch_json(admin.http, admin.url, "/v1/view", ListedView)
    except AdminError as error:
        if admin.is_given:
            remedy = "Check --admin, --token-file, and --ca, --cert and --key if it needs them."
            report.add("problem", "cluster", f"The admin port {error}.", remedy)
        else:
            report.add(
                "note", "cluster", f"The default admin port {error}. With --admin, all members are checked."
            )
        return None
    members = [member for member in view.members if member.status != "left"]
    if admin.is_given or {member.name for member in members} & {node.echo.node for node in used}:
        check_bandwidth(report, view)
        return members
    text = "The default admin port may be of another cluster. With --admin, all members are checked."
    report.add("note", "cluster", text)
    return None


def _secrets(options: Options) -> list[str]:
    """The values in the query, in parameters of the path and in the headers."""
    values = [parameter.partition("=")[2] for parameter in re.split("[?&;]", options.url)[1:]]
    values += [part for value in options.headers.values() for part in re.split(r"[ ;=]", value)]
    return [*values, *map(unquote, values)]
