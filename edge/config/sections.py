"""All sections of the configuration.

A setting has the same name everywhere: `section.field` is the flag ``--section-field``, the variable
``EDGE_SECTION_FIELD``, and ``field`` in ``[section]`` of the TOML file. The unit comes last in the name.
"""

from dataclasses import dataclass, field

from edge.config.admission import AdmissionConfig
from edge.config.cache import CacheConfig
from edge.config.dns import DnsConfig
from edge.config.gossip import GossipConfig
from edge.config.identity import IdentityConfig
from edge.config.kubernetes import KubernetesConfig
from edge.config.log import LogConfig
from edge.config.monsoon import MonsoonConfig
from edge.config.nginx import NginxConfig
from edge.config.node import NodeConfig
from edge.config.origins import OriginConfig
from edge.config.ports import AdminConfig, PublicConfig
from edge.config.prewarm import PrewarmConfig
from edge.config.quality import QualityConfig
from edge.config.routing import RoutingConfig
from edge.config.schedule import ScheduleConfig
from edge.config.signing import SigningConfig
from edge.config.steering import SteeringConfig
from edge.config.tracing import TracingConfig


@dataclass(frozen=True, slots=True, kw_only=True)
class Config:
    """All settings of one node."""

    node: NodeConfig
    gossip: GossipConfig = field(default_factory=GossipConfig)
    identity: IdentityConfig = field(default_factory=IdentityConfig)
    public: PublicConfig = field(default_factory=PublicConfig)
    admin: AdminConfig = field(default_factory=AdminConfig)
    cache: CacheConfig = field(default_factory=CacheConfig)
    origin: OriginConfig = field(default_factory=OriginConfig)
    nginx: NginxConfig = field(default_factory=NginxConfig)
    prewarm: PrewarmConfig = field(default_factory=PrewarmConfig)
    routing: RoutingConfig = field(default_factory=RoutingConfig)
    steering: SteeringConfig = field(default_factory=SteeringConfig)
    dns: DnsConfig = field(default_factory=DnsConfig)
    schedule: ScheduleConfig = field(default_factory=ScheduleConfig)
    signing: SigningConfig = field(default_factory=SigningConfig)
    monsoon: MonsoonConfig = field(default_factory=MonsoonConfig)
    admission: AdmissionConfig = field(default_factory=AdmissionConfig)
    quality: QualityConfig = field(default_factory=QualityConfig)
    kubernetes: KubernetesConfig = field(default_factory=KubernetesConfig)
    tracing: TracingConfig = field(default_factory=TracingConfig)
    log: LogConfig = field(default_factory=LogConfig)

    @property
    def cache_folders(self) -> list[str]:
        """The folders with objects that outlive the process."""
        nginx = self.nginx.folder if self.cache.backend == "nginx" else ""
        return [folder for folder in (self.cache.disk_path, nginx) if folder]

    @property
    def state_folder(self) -> str:
        """The folder for the state file; empty if there is none."""
        return self.node.state_path or next(iter(self.cache_folders), "")

    @property
    def full_load(self) -> float:
        """The share of its capacity from which on a node gets no new viewers."""
        full_load = self.routing.full_load
        return min(full_load, self.admission.safe_load) if self.admission.enabled else full_load

    @property
    def may_need_tokens(self) -> bool:
        """Whether any request can need a token, also after the services file has changed."""
        return self.signing.enabled or self.cache.services_file != ""
