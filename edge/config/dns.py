"""Section `dns`: the domain that is delegated to the cluster, its name servers, and the addresses in their answers."""

import ipaddress
import re

from edge.config.ports import PublicConfig
from edge.config.values import setting, settings_class
from edge.model import NAME_MAX_BYTES, NODE_IPS_TAG, ZONE_IPS_TAG, Address, ConfigError, host_of

_LABEL = "[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?"
_NOT_IN_LABELS = re.compile("[^a-z0-9-]+")


@settings_class
class DnsConfig:
    """Routing by DNS. All nodes need the domain; those with `bind` are name servers."""

    domain: str = setting(
        "Domain that is delegated to the cluster. It leads each viewer to a near zone with room. Set it on "
        "all nodes. Default: no routing by DNS.",
        default="",
        max_length=189,  # leaves room for one more label
        pattern=rf"^(({_LABEL}\.)+(?=[A-Za-z]){_LABEL}\.?)?$",
        title="a domain name in ASCII",
        examples=["cdn.example.com"],
    )
    servers: tuple[str, ...] = setting(
        "Public IP addresses of all name servers, comma-separated, in the same order on all of them. They get "
        "the names ns1, ns2 and so on.",
        default=(),
        max_length=8,
        examples=["203.0.113.1,198.51.100.1"],
    )
    bind: tuple[str, ...] = setting(
        "Addresses at which this node answers queries by UDP and TCP, host:port, comma-separated. [::]:53 "
        "stands for all, IPv4 too. Default: it is no name server.",
        default=(),
        max_length=8,
        examples=["203.0.113.1:53"],
    )
    zone_addresses: tuple[str, ...] = setting(
        "IP addresses of the load balancer in front of this node, or its floating addresses, comma-separated. "
        "Default: node_addresses.",
        default=(),
        max_length=4,
        examples=["203.0.113.10,2001:db8::10"],
    )
    node_addresses: tuple[str, ...] = setting(
        "IP addresses for the name of this node, comma-separated. Default: zone_addresses, else the address "
        "in public.advertise or public.bind.",
        default=(),
        max_length=4,
        examples=["203.0.113.7"],
    )
    records_file: str = setting(
        "File with TXT, CNAME and CAA records in the syntax of zone files. Reloaded when it changes.",
        default="",
        max_length=1024,
        examples=["/etc/edge/records.zone"],
    )
    ttl_s: int = setting(
        "How long resolvers keep addresses, seconds; down to a third of it as a zone fills. Lower moves "
        "viewers sooner and costs queries.",
        default=10,
        ge=1,
        le=3600,
    )
    queries_per_s: int = setting(
        "Rate limit for UDP queries from one network (/24 or /56). Above it, responses are truncated, so that "
        "resolvers retry over TCP.",
        default=2000,
        ge=1,
        le=10_000_000,
    )

    @property
    def apex(self) -> str:
        """The domain in lower case, without a dot at the end."""
        return self.domain.lower().strip().rstrip(".")

    @property
    def name_servers(self) -> dict[str, str]:
        """The address of each name server, by its full name."""
        addresses = _addresses(self.servers, "dns.servers")
        return {f"ns{number}.{self.apex}": address for number, address in enumerate(addresses, 1)}

    @property
    def delegation(self) -> list[str]:
        """The records that the parent zone needs, as lines of a zone file."""
        servers = self.name_servers
        glue = [
            f"{name}. IN {'AAAA' if ':' in address else 'A'} {address}" for name, address in servers.items()
        ]
        return [*(f"{self.apex}. IN NS {name}." for name in servers), *glue]


def label_of(name: str) -> str:
    """The name of a zone or node as a label in DNS: `Navi Mumbai` becomes `navi-mumbai`."""
    return _NOT_IN_LABELS.sub("-", name.lower()).strip("-")


def check_dns(dns: DnsConfig) -> None:
    """Check the settings of a name server.

    Raises:
        ConfigError: one is invalid, or needs another one.
    """
    for field in ("servers", "bind", "zone_addresses", "node_addresses", "records_file"):
        if getattr(dns, field) and not dns.domain:
            raise ConfigError("dns.domain", f"is needed with dns.{field}", "use e.g. cdn.example.com")
    for bind in dns.bind:
        if not Address.parse(bind, "dns.bind").port:
            raise ConfigError("dns.bind", "has port 0", "use 53, or the port to which that is forwarded")
    if not dns.name_servers and dns.bind:
        raise ConfigError("dns.servers", "is needed with dns.bind", "list the addresses of all name servers")


def address_tags(dns: DnsConfig, public: PublicConfig) -> dict[str, str]:
    """The tags by which name servers learn this node's addresses.

    Raises:
        ConfigError: an address is invalid, there are too many, or none is known.
    """
    if not dns.domain:
        return {}
    of_zone = _tag(dns.zone_addresses, "dns.zone_addresses")
    of_node = _tag(dns.node_addresses, "dns.node_addresses")
    if of_zone and of_node:
        return {ZONE_IPS_TAG: of_zone, NODE_IPS_TAG: of_node}
    bound = Address.parse(public.bind, "public.bind").host
    if found := of_zone or of_node or _address(host_of(public.advertise)) or _address(bound):
        return {ZONE_IPS_TAG: found}
    hint = "set it, or dns.zone_addresses if viewers connect to a load balancer"
    raise ConfigError("dns.node_addresses", f"is needed when public.bind is {public.bind}", hint)


def _tag(texts: tuple[str, ...], field: str) -> str:
    if len(tag := ",".join(_addresses(texts, field))) > NAME_MAX_BYTES:
        hint = "give each node a part of them; a zone has the addresses of all its nodes"
        raise ConfigError(field, f"has more than {NAME_MAX_BYTES} characters", hint)
    return tag


def _addresses(texts: tuple[str, ...], field: str) -> list[str]:
    for text in texts:
        if not _address(text):
            raise ConfigError(field, f"{text!r} is not an IP address", "use e.g. 203.0.113.1 or 2001:db8::1")
    return list(dict.fromkeys(map(_address, texts)))


def _address(text: str) -> str:
    """An IP address in its shortest form; empty if the text is none that others could connect to."""
    try:
        address = ipaddress.ip_address(text.strip())
    except ValueError:
        return ""
    return "" if address.is_unspecified or "%" in text else str(address)
