"""Checks the members that the admin port lists."""

import asyncio
from collections import Counter

import aiohttp
import msgspec

from edge.doctor.nodes import Nodes
from edge.doctor.report import Diagnosis
from edge.doctor.transport import ERRORS, read_body
from edge.doctor.urls import resolve, shown
from edge.model import ZONE_URL_TAG

MEMBERS_MAX = 64  # that are asked, all at once


class ListedLoad(msgspec.Struct):
    """What is read of a member's load."""

    streams: int
    capacity: int
    health: int


class ListedMember(msgspec.Struct):
    """What is read of a member in `GET /v1/view`."""

    name: str
    status: str
    public: str
    zone: str = ""
    tags: dict[str, str] = {}
    load: ListedLoad | None = None

    @property
    def zone_url(self) -> str:
        """Its zone address; empty if it has none."""
        return self.tags.get(ZONE_URL_TAG, "").rstrip("/")


class _Bandwidth(msgspec.Struct):
    text: str = ""
    advice: str = ""


class _DeadAddress(msgspec.Struct):
    text: str


class _Stream(msgspec.Struct):
    stream: str


class _Viewers(msgspec.Struct):
    addresses: list[_DeadAddress] = []
    by_stream: list[_Stream] = []


class ListedView(msgspec.Struct):
    """What is read of `GET /v1/view`."""

    members: list[ListedMember]
    bandwidth: _Bandwidth = msgspec.field(default_factory=_Bandwidth)
    viewers: _Viewers = msgspec.field(default_factory=_Viewers)


class AdminError(Exception):
    """The admin port gives no list of members; the message says what it does."""


def check_bandwidth(report: Diagnosis, view: ListedView) -> None:
    """Say which limits the nodes have, and how to teach those that know none."""
    if (found := view.bandwidth).text:
        report.add("note" if found.advice else "ok", "bandwidth", f"Limits: {found.text}.", found.advice)


async def fetch_json[Body](
    http: aiohttp.ClientSession, admin: str, path: str, kind: type[Body], timeout_s: float = 0.0
) -> Body:
    """The response of the admin port for a path. `timeout_s` replaces the timeout of the session.

    Raises:
        AdminError: there is none of that kind.
    """
    timeout = aiohttp.ClientTimeout(total=timeout_s) if timeout_s else http.timeout
    try:
        async with http.get(admin.rstrip("/") + path, allow_redirects=False, timeout=timeout) as response:
            if response.status != 200:
                raise AdminError(f"answers {response.status}")
            return msgspec.json.decode(await read_body(response), type=kind)
    except aiohttp.ClientConnectorCertificateError:
        raise AdminError("has a certificate that is not trusted") from None
    except msgspec.DecodeError, RecursionError:
        raise AdminError("sends no list of members") from None
    except ERRORS:
        raise AdminError("does not answer") from None


async def check_members(report: Diagnosis, nodes: Nodes, members: list[ListedMember]) -> None:
    """Check that all members are alive, and that their public URLs lead to them if viewers need these."""
    alive = [member for member in members if member.status == "alive"]
    for member in members:
        if member.status != "alive":
            text = f"{report.quote(member.name)} is {report.quote(member.status)}."
            report.add(
                "warning", "cluster", text, "`edge events` says since when. Check that it runs, and its log."
            )
    uses = Counter(member.public for member in members)
    asked = alive[:MEMBERS_MAX]
    await asyncio.gather(
        *(
            _check_member(report, nodes, member, is_shared=uses[member.public] > 1)
            for member in asked
            if not member.zone_url
        )
    )
    report.add("ok", "cluster", f"All members are alive ({len(alive)}).")
    if len(asked) < len(alive):
        report.add("note", "cluster", f"Only the first {len(asked)} members were asked.")


async def _check_member(report: Diagnosis, nodes: Nodes, member: ListedMember, *, is_shared: bool) -> None:
    name = report.quote(member.name)
    remedy = "Set its public.advertise to a URL at which viewers reach it."
    try:
        base = resolve("", member.public).rstrip("/")
    except ValueError:
        report.add("warning", "addresses", f"{name} has no public URL, so no viewer is sent there.", remedy)
        return
    found = await nodes.ask(base, f"public.advertise of {name}")
    if found is None:
        if status := nodes.status_at(base):
            text = f"{shown(base)}, the public URL of {name}, answers {status}, and not as a node of this version does."
            report.add("warning", "addresses", text, f"{remedy} Proxies in front must pass /v1/.")
    elif found.echo.node != member.name and not is_shared:
        text = f"{shown(base)}, the public URL of {name}, leads to {report.quote(found.echo.node)}."
        report.add("warning", "addresses", text, remedy)
