"""Probes this node's zone address for `edge.decide.routing.way_in`, and tells operators of dead ones in any zone."""

import asyncio
import math
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from edge.config import Config
from edge.decide.routing.way_in import DEAD_AFTER_S, WayInJudge, dead_addresses, describe_dead
from edge.gossip import GossipNode
from edge.http.request import READY_PATH
from edge.model import GossipEvent, Status, UrgentEvent, WayIn, host_of, is_ip_address
from edge.net import probe as probes
from edge.net.probe import PROBE_S, Probe
from edge.node.member_queries import MemberQueries, is_serving
from edge.public.routing.agent import Agent

EVERY_S = 2.0
_AGAIN_S = 0.5  # while a failure is new
_LOOKUP_EVERY_S = 30.0
_REPORT_EVERY_S = 0.5
_QUESTION = "zone-address"
_HELPERS = 2  # of this zone, and as many of other zones


@dataclass(kw_only=True)
class WayInMonitor:
    """Watches the way from viewers to this node."""

    config: Config
    gossip: GossipNode
    queries: MemberQueries
    agent: Agent
    not_ready: Callable[[], str]  # why this node should get no viewers; empty if it is ready
    on_event: Callable[[GossipEvent], None]
    report: WayIn | None = None  # for the load report
    probes: dict[str, Probe] = field(default_factory=dict)  # the best result of the last round, by IP address
    _judge: WayInJudge = field(default_factory=WayInJudge)
    _addresses: list[str] = field(default_factory=list)
    _looked_up_at: float = -math.inf

    def __post_init__(self) -> None:
        self.queries.handlers[_QUESTION] = self._probe_for

    async def run(self) -> None:
        """Probe until cancelled."""
        while True:
            addresses = await self.addresses()
            began = time.monotonic()
            results = dict(zip(addresses, await asyncio.gather(*map(self._probe, addresses)), strict=True))
            self.probes = {ip: best for ip, (best, _) in results.items()}
            failed = {ip: is_confirmed for ip, (best, is_confirmed) in results.items() if best.has_failed}
            if self.not_ready():  # then the address may only lack nodes
                failed = dict.fromkeys(failed, False)
                self._judge.failing_since.clear()
            lacks_balancers = bool(self.config.public.agent_bind) and not any(self.agent.balancers().values())
            self.report = self._judge.on_round(
                failed,
                results.keys() - failed.keys(),
                self.gossip.view(),
                (began, time.monotonic()),
                lacks_balancers=lacks_balancers,
            )
            is_new = any(began - since < DEAD_AFTER_S for since in self._judge.failing_since.values())
            await asyncio.sleep(began + (_AGAIN_S if is_new else EVERY_S) - time.monotonic())

    async def tell(self) -> None:
        """Create an event whenever a zone address dies or is back, until cancelled."""
        told: dict[str, str] = {}
        while True:
            await asyncio.sleep(_REPORT_EVERY_S)
            view = self.gossip.view()
            texts = {
                url: describe_dead(url, way_in, view) for url, (_, way_in) in dead_addresses(view).items()
            }
            for url, text in sorted(texts.items() - told.items()):
                self.on_event(UrgentEvent(_QUESTION, url, text, time.monotonic()))
            for url in told.keys() - texts.keys():
                if any(node.member.zone_url == url for node in view.alive):
                    self.on_event(GossipEvent(_QUESTION, url, f"{url} is back", time.monotonic()))
            told = texts

    async def addresses(self) -> list[str]:
        """The IP addresses at which viewers reach this node. If a lookup fails, the former ones stay."""
        member = self.gossip.member
        if self.config.dns.domain and host_of(member.viewer_url).endswith(f".{self.config.dns.apex}"):
            return list(member.zone_ips)  # while they are dead, the cluster's DNS has those of another zone
        if time.monotonic() >= self._looked_up_at + _LOOKUP_EVERY_S:
            self._looked_up_at = time.monotonic()
            self._addresses = await probes.look_up(member.viewer_url) or self._addresses
        return self._addresses

    async def _probe(self, ip: str) -> tuple[Probe, bool]:
        """The best result for an address, and whether others have tried it too. They do after a failure here."""
        member = self.gossip.member
        own = probes.probe(member.zone_url + READY_PATH, ip)
        if ip not in self.probes or not self.probes[ip].has_failed:
            if not (result := await own).has_failed:
                return result, True
            own = asyncio.sleep(0, result)
        others = list(filter(is_serving, self.queries.others()))
        random.shuffle(others)
        near = [node for node in others if node.member.zone == member.zone]
        far = [node for node in others if node.member.zone != member.zone]
        helpers = near[:_HELPERS] + far[:_HELPERS]
        result, answers = await asyncio.gather(
            own, self.queries.ask(helpers, _QUESTION, f"{member.name}/{ip}", Probe, PROBE_S + 0.5)
        )
        is_alone = sum(node.member.status is not Status.LEFT for node in self.gossip.view().nodes) == 1
        best = next((answer for answer in answers.values() if not answer.has_failed), result)
        return best, bool(answers) or is_alone

    async def _probe_for(self, argument: str) -> Probe:
        """Probe an IP address of another member's zone address."""
        name, _, ip = argument.rpartition("/")
        node = self.gossip.view().node(name)
        if not (node and node.member.zone_url and is_ip_address(ip)):
            return Probe(has_failed=True)
        return await probes.probe(node.member.zone_url + READY_PATH, ip)
