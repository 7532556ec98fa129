"""Two Unbounds: one has the root zone, which delegates cdn.test; the other is the resolver of all machines."""

from edge.config import DnsConfig
from loadtest.load.nodes.network import Host

DOMAIN = "cdn.test"
ROOT_SERVER = Host("root-server", "", "", "", "10.77.20.1")
RESOLVER = Host("resolver", "", "", "", "10.77.21.1")
_HINTS = f". 3600 NS root.\nroot. 3600 A {ROOT_SERVER.address}\n"
_COMMON = """
server:
  interface: {address}
  access-control: 10.0.0.0/8 allow_snoop
  local-zone: test. nodefault
  do-ip6: no
  chroot: ""
  username: ""
  pidfile: ""
  use-syslog: no
"""
_ROOT_SERVER = """
  module-config: iterator
auth-zone:
  name: .
  zonefile: {file}
"""
_RESOLVER = """
  module-config: "subnetcache iterator"
  send-client-subnet: 10.77.1.0/24
  use-caps-for-id: yes
  qname-minimisation: yes
  qname-minimisation-strict: yes
  harden-below-nxdomain: yes
  root-hints: {file}
"""


def start_resolver(centre, name_servers):
    """Start both, with a delegation to some machines."""
    _write_root_zone(centre, name_servers)
    (centre.folder / "resolver.zone").write_text(_HINTS)
    for machine, settings in ((ROOT_SERVER, _ROOT_SERVER), (RESOLVER, _RESOLVER)):
        config, file = (centre.folder / f"{machine.name}.{kind}" for kind in ("conf", "zone"))
        config.write_text((_COMMON + settings).format(address=machine.address, file=file))
        centre.start(machine, "unbound", "unbound", "-d", "-c", config)
    centre.network.use_resolver(RESOLVER)


async def delegate(centre, name_servers):
    """Change the delegation."""
    _write_root_zone(centre, name_servers)
    await centre.cut_power(ROOT_SERVER)
    await centre.restore_power(ROOT_SERVER)


def _write_root_zone(centre, name_servers):
    delegation = DnsConfig(domain=DOMAIN, servers=tuple(one.address for one in name_servers)).delegation
    lines = (". 3600 SOA root. root. 1 3600 3600 3600 60", _HINTS, *delegation, "")
    (centre.folder / "root-server.zone").write_text("\n".join(lines))
