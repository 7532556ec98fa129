"""Sections `public` and `admin`: the two HTTP ports."""

from typing import Annotated

from msgspec import Meta

from edge.config.values import setting, settings_class
from edge.model import NAME_MAX_BYTES

_Certificate = Annotated[
    str,
    Meta(
        description="PEM file with this port's certificate chain. Reloaded when it changes.",
        examples=["/etc/edge/tls.crt"],
    ),
]
_Key = Annotated[
    str,
    Meta(
        description="PEM file with the private key of the certificate, without a password.",
        examples=["/etc/edge/tls.key"],
    ),
]


@settings_class
class PublicConfig:
    """The port for viewers: media and routing."""

    bind: str = setting(
        "TCP address for viewers, host:port. Port 0 takes a free port.",
        default="127.0.0.1:7780",
        title="host:port",
    )
    advertise: str = setting(
        "URL where viewers reach this node, not a load balancer. Default: http(s)://bind.",
        default="",
        max_length=256,
        examples=["http://10.0.0.7:7780"],
        title="an HTTP URL",
    )
    peer_advertise: str = setting(
        "URL where nodes of the same network reach this port, if they should not use advertise, e.g. because "
        "the name does not resolve there.",
        default="",
        max_length=NAME_MAX_BYTES,
        examples=["http://10.0.0.7:7780"],
        title="an HTTP URL of up to 63 characters",
    )
    zone_advertise: str = setting(
        "The zone address: a URL that leads to all nodes of this zone and outlives each of them, e.g. that of "
        "a load balancer. Viewers are sent there, and not to single nodes. Default: none.",
        default="",
        max_length=NAME_MAX_BYTES,
        examples=["https://pune.cdn.example.com"],
        title="an HTTP URL of up to 63 characters",
    )
    zone_check: bool = setting(
        "Probe the zone address, and let viewers go to other zones while it is dead (true or false).",
        default=True,
    )
    agent_bind: str = setting(
        "TCP address at which HAProxy's agent-check gets the weight of this node, host:port. Default: none.",
        default="",
        examples=["10.0.0.7:7783"],
        title="host:port",
    )
    proxy_protocol_bind: str = setting(
        "A second TCP address for viewers, for load balancers that send the PROXY protocol, host:port. Needs "
        "routing.trusted_proxies. Default: none.",
        default="",
        examples=["0.0.0.0:7782"],
        title="host:port",
    )
    tls_cert_file: _Certificate = ""
    tls_key_file: _Key = ""
    tls_ca_file: str = setting(
        "PEM file with the authorities that other nodes' certificates must be signed by. Default: those of "
        "the system.",
        default="",
        examples=["/etc/edge/ca.pem"],
    )
    tls_peer_name: str = setting(
        "Name to expect in the certificates of other nodes. Default: the host in their URL.",
        default="",
        max_length=253,
        examples=["video.example.com"],
    )

    @property
    def scheme(self) -> str:
        """The scheme of this port's URLs."""
        return "https" if self.tls_cert_file else "http"


@settings_class
class AdminConfig:
    """The port for operators: health, metrics, the admin API and the live page."""

    bind: str = setting(
        "TCP address for operators, host:port. Port 0 takes a free port.",
        default="127.0.0.1:7701",
        title="host:port",
    )
    advertise: str = setting(
        "URL where other nodes and the live page reach this port. Default: http(s)://bind.",
        default="",
        max_length=256,
        examples=["http://10.0.0.7:7701"],
        title="an HTTP URL",
    )
    token_file: str = setting(
        "File with a bearer token for /v1; it has the role operate. This or tokens_file is required unless "
        "bound to loopback.",
        default="",
        examples=["/etc/edge/admin.token"],
    )
    tokens_file: str = setting(
        "File with several tokens, one `role name token` per line; role is read, purge or operate. Reloaded "
        "when it changes.",
        default="",
        examples=["/etc/edge/admin.tokens"],
    )
    page_origins: tuple[str, ...] = setting(
        "Web origins whose pages may read this port (CORS), comma-separated, e.g. https://status.example.com.",
        default=(),
        max_length=64,
        examples=["https://status.example.com"],
    )
    tls_cert_file: _Certificate = ""
    tls_key_file: _Key = ""
    tls_ca_file: str = setting(
        "PEM file with the authorities that other nodes' admin certificates must be signed by. Default: those "
        "of the system.",
        default="",
        examples=["/etc/edge/ca.pem"],
    )
    tls_peer_name: str = setting(
        "Name to expect in the admin certificates of other nodes. Default: the host in their URL.",
        default="",
        max_length=253,
        examples=["admin.example.com"],
    )
    tls_client_ca_file: str = setting(
        "PEM file with authorities for client certificates. If set, /v1 requires a client certificate.",
        default="",
        examples=["/etc/edge/clients.pem"],
    )
    writes_per_s: float = setting(
        "Changes per second that one caller may make. All callers together may make five times as many.",
        default=10,
        ge=0.1,
        le=10_000,
    )
    writes_burst: int = setting(
        "Changes that one caller may make at once after a pause.", default=50, ge=1, le=100_000
    )
    metrics_streams_max: int = setting(
        "For how many of the largest streams the metrics have the viewers, with the path as a label. Only a "
        "request with a token gets the paths.",
        default=50,
        ge=0,
        le=50,
    )
    connections_max: int = setting(
        "Maximum number of open connections. Beyond it the oldest connection without a request is closed.",
        default=512,
        ge=16,
        le=65_536,
    )

    @property
    def scheme(self) -> str:
        """The scheme of this port's URLs."""
        return "https" if self.tls_cert_file else "http"
