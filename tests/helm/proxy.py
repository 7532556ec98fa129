"""Runs the chart's proxy on this machine."""

import asyncio
import socket
import struct

from helm.render import render
from programs import Process


class MockClusterDns(asyncio.DatagramProtocol):
    """Answers with the IPv4 addresses of a name's first label, or that the name does not exist."""

    def __init__(self, addresses):
        self.addresses, self.questions = addresses, 0

    def connection_made(self, transport):
        self._transport = transport

    def datagram_received(self, data, sender):
        self.questions += 1
        found = self.addresses.get(data[13 : 13 + data[12]].decode(), [])
        header = data[:2] + struct.pack("!5H", 0x8180 if found else 0x8183, 1, len(found), 0, 0)
        records = [struct.pack("!3HIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(one) for one in found]
        self._transport.sendto(b"".join([header, data[12 : data.index(0, 12) + 5], *records]), sender)


def start_proxy(values, machine, folder, ports, zone=""):
    """HAProxy as on a machine of the cluster. `ports` are those of requests, statistics and the cluster's DNS."""
    public, statistics, dns = (f"127.0.0.1:{port}" for port in ports)
    text = render(values).one("ConfigMap", "proxy")["data"]["haproxy.cfg"]
    text = text.replace("parse-resolv-conf", f"nameserver mock {dns}").replace("libc,", "")
    file = folder / f"{machine}.cfg"
    file.write_text(text.replace("0.0.0.0:8080", public).replace("0.0.0.0:${STATS_PORT}", statistics))
    return Process(machine, folder, "env", f"MACHINE={machine}", f"ZONE={zone}", "haproxy", "-db", "-f", file)
