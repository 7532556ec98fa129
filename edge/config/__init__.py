"""The configuration: all settings with their bounds, and how it is built from flags, variables and a TOML file.

May import only `edge.model`. No IO: the contents of the file and of the environment are arguments.
"""

from edge.config.admission import AdmissionConfig
from edge.config.cache import CacheConfig
from edge.config.dns import DnsConfig
from edge.config.gossip import GossipConfig
from edge.config.identity import IdentityConfig
from edge.config.kubernetes import KubernetesConfig
from edge.config.load import Source, changed_settings, field_types, load, places_of_settings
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
from edge.config.sections import Config
from edge.config.signing import TOKEN_FIELD, SigningConfig
from edge.config.steering import SteeringConfig
from edge.config.tracing import TracingConfig

__all__ = [
    "TOKEN_FIELD",
    "AdminConfig",
    "AdmissionConfig",
    "CacheConfig",
    "Config",
    "DnsConfig",
    "GossipConfig",
    "IdentityConfig",
    "KubernetesConfig",
    "LogConfig",
    "MonsoonConfig",
    "NginxConfig",
    "NodeConfig",
    "OriginConfig",
    "PrewarmConfig",
    "PublicConfig",
    "QualityConfig",
    "RoutingConfig",
    "ScheduleConfig",
    "SigningConfig",
    "Source",
    "SteeringConfig",
    "TracingConfig",
    "changed_settings",
    "field_types",
    "load",
    "places_of_settings",
]
