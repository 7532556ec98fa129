"""What each node says about itself for `edge doctor`, which compares the answers."""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from importlib.metadata import version
from operator import attrgetter

from msgspec import Struct

from edge.config import Config
from edge.model import host_of
from edge.net import probe as probes
from edge.node.build import Serving
from edge.node.orders.keyring import KeyringManager
from edge.node.orders.signing_keys import SigningKeys
from edge.node.routing.way_in import WayInMonitor
from edge.wire.keys import fingerprint

SURVEY_PATH = "/v1/survey"
SURVEY_MAX_S = 9.0
VERSION = "the version"
CLUSTER_KEYS = "the cluster's keys"
SIGNING_KEYS = "the signing keys"
# These must be equal on all nodes. Otherwise a viewer who fails over to another node may be refused or redirected.
_SHARED_SETTINGS = (
    "cache.shield_zone",
    "dns.domain",
    "routing.providers",
    "signing.audience",
    "signing.authority",
    "signing.issuers",
    "signing.required_prefixes",
    "steering.enabled",
    "steering.shards",
)
_QUESTION = "survey"
_ORIGINS_MAX = 32


class Validity(Struct, frozen=True):
    """When a certificate is valid, in Unix seconds."""

    begins: float  # 0: unknown
    ends: float


class NodeSurvey(Struct, frozen=True, kw_only=True):
    """The answer of one node."""

    problem: str  # why it is not ready, or would lose keys at a restart; empty if neither
    shared: dict[str, str]  # by name: what must be equal on all nodes
    shared_in_zone: dict[str, str]  # and on those of a zone
    name_servers: int  # of the cluster's domain; 0 if it has none
    balancers: dict[str, bool] | None  # by address: whether it lives. None: the node has no agent
    protocols: list[str]  # that browsers get at its URL; empty if it cannot connect there
    certificates: dict[str, Validity]  # by whose it is
    origins: dict[str, bool]  # by URL: whether it accepts connections, and does not count as failed


class ClusterSurvey(Struct, frozen=True):
    """The body of `GET /v1/survey`."""

    nodes: dict[str, NodeSurvey]  # of the members that have answered


@dataclass(kw_only=True)
class Surveyor:
    """Asks all members, and answers for this node."""

    config: Config
    serving: Serving
    way_in: WayInMonitor
    keys: KeyringManager
    signing_keys: SigningKeys
    expiries: Callable[[], Mapping[str, float | None]]  # of this node's certificates, by name of the port
    not_ready: Callable[[], str]

    def __post_init__(self) -> None:
        self.serving.queries.handlers[_QUESTION] = lambda _: self._describe()

    async def survey(self) -> ClusterSurvey:
        """The answers that arrive within `SURVEY_MAX_S`."""
        queries = self.serving.queries
        own, others = await asyncio.gather(
            self._describe(), queries.ask(queries.others(), _QUESTION, "all", NodeSurvey, SURVEY_MAX_S)
        )
        return ClusterSurvey(others | {self.config.node.name: own})

    async def _describe(self) -> NodeSurvey:
        config = self.config
        member = self.way_in.gossip.member
        signing, protocols, origins = await asyncio.gather(
            self.signing_keys.describe(), self._protocols(member.viewer_url), self._origins()
        )
        services = self.serving.services.table.services
        shared = {
            VERSION: version("edge-coordinator"),
            CLUSTER_KEYS: ", ".join(map(fingerprint, self.keys.node.keys.ring.keys)),
            SIGNING_KEYS: ", ".join(f"{key.id} ({key.fingerprint})" for key in signing.keys),
            "the services": ", ".join(sorted(f"{one.name}{' (signed)' * one.signing}" for one in services)),
        }
        for path in _SHARED_SETTINGS:
            value = attrgetter(path)(config)
            shared[path] = ", ".join(sorted(value)) if isinstance(value, tuple) else str(value)
        proxies = config.routing.trusted_proxies
        certificates = {
            f"the {port} port of {member.name}": Validity(0.0, ends)
            for port, ends in self.expiries().items()
            if ends
        }
        for ip, probe in self.way_in.probes.items():
            if probe.validity:
                certificates[f"{member.zone_url} at {ip}"] = Validity(*probe.validity)
        # A balancer that is not named by its address may be a pod, which another one replaces.
        balancers = {
            ip: lives for ip, lives in self.way_in.agent.balancers().items() if lives or ip in proxies
        }
        return NodeSurvey(
            problem=self.not_ready() or self.keys.file_error or self.keys.unsaved or signing.problem,
            shared=shared,
            shared_in_zone={
                "the origins": ", ".join(origins),
                "routing.trusted_proxies": ", ".join(sorted(proxies)),
            },
            name_servers=len(config.dns.servers),
            balancers=balancers if config.public.agent_bind else None,
            protocols=protocols,
            certificates=certificates,
            origins=origins,
        )

    async def _protocols(self, url: str) -> list[str]:
        found = await asyncio.gather(*(probes.negotiate(url, ip) for ip in await self.way_in.addresses()))
        return sorted(set(filter(None, found)))

    async def _origins(self) -> dict[str, bool]:
        """Without health checks, a backup gets no request until it is needed. So each origin gets a connection."""
        states = self.serving.cache.origins.states
        is_up = {
            state.server.name: pool.is_up(state) for state, (_, pool) in states.items() if state.server.weight
        }
        urls = sorted(is_up)[:_ORIGINS_MAX]
        protocols = await asyncio.gather(*(probes.negotiate(url, host_of(url)) for url in urls))
        return {
            url: is_up[url] and protocol is not None for url, protocol in zip(urls, protocols, strict=True)
        }
