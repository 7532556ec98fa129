"""Checks that the parent zone delegates the cluster's domain to its name servers, and that these agree."""

import asyncio
import errno
from collections.abc import Iterable
from contextlib import suppress

import dns.asyncquery
import dns.asyncresolver
import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rrset
from dns.rdatatype import RdataType

from edge.config import DnsConfig
from edge.config.dns import label_of
from edge.dns.explain import DnsExplanation
from edge.dns.responder import ADDRESSES_MAX
from edge.doctor.report import Diagnosis

TIMEOUT_S = 2.0
ZONES_MAX = 16  # that are compared
_ERRORS = (dns.exception.DNSException, OSError, EOFError, ValueError)
_ADDRESS_TYPES = (RdataType.A, RdataType.AAAA)

_Question = tuple[str, RdataType]
_Answers = dict[_Question, frozenset[str]]


async def check_name_servers(report: Diagnosis, cluster: DnsExplanation) -> None:
    """Check the domain of a cluster that has one."""
    if not cluster.servers:
        report.add("note", "dns", "Not checked: this node has no dns.servers. Use --admin of a name server.")
        return
    if len(cluster.servers) == 1:
        text = f"{cluster.domain} has one name server. If that lost power, no viewer could connect."
        report.add("warning", "dns", text, "Add one in another zone to dns.servers.")
    await asyncio.gather(_check_delegation(report, cluster), _compare_servers(report, cluster))
    report.add(
        "ok", "dns", f"{cluster.domain} is delegated to its name servers, and all that were asked agree."
    )


async def _check_delegation(report: Diagnosis, cluster: DnsExplanation) -> None:
    try:
        async with asyncio.timeout(4 * TIMEOUT_S):
            referral = await _ask_parent(cluster.domain)
    except _ERRORS:
        text = (
            f"The delegation was not checked: no name server of the zone above {cluster.domain} was reached."
        )
        report.add("warning", "dns", text, "Check that this machine may send DNS queries to other networks.")
        return
    needed = DnsConfig(domain=cluster.domain, servers=tuple(cluster.servers.values())).delegation
    sets = (*referral.answer, *referral.authority, *referral.additional)
    own = [rrset for rrset in sets if rrset.name.is_subdomain(dns.name.from_text(cluster.domain))]
    found = {
        f"{rrset.name.canonicalize()} IN {rrset.rdtype.name} {data}"
        for rrset in own
        for data in _texts([rrset])
    }
    if missing := [line for line in needed if line not in found]:
        text = f"The parent zone does not delegate {cluster.domain} to all its name servers."
        report.add("problem", "dns", text, f"Add these records to it: {'; '.join(missing)}")
    for line in sorted(found.difference(needed)):
        text = f"The parent zone has the record {report.quote(line)}, which dns.servers lacks."
        report.add("problem", "dns", text, "Remove it, or correct dns.servers.")


async def _ask_parent(domain: str) -> dns.message.Message:
    """A resolver would not do: it replaces the parent's records with those of the cluster."""
    resolver = dns.asyncresolver.Resolver()
    parent = await dns.asyncresolver.zone_for_name(dns.name.from_text(domain).parent(), resolver=resolver)
    for server in await resolver.resolve(parent, RdataType.NS):
        for kind in _ADDRESS_TYPES:
            with suppress(*_ERRORS):
                address = str((await resolver.resolve(str(server), kind))[0])
                return await _ask(address, (domain, RdataType.NS))
    raise TimeoutError


async def _compare_servers(report: Diagnosis, cluster: DnsExplanation) -> None:
    """The entry is not compared: it follows the load, which may change between two queries."""
    labels = [label_of(zone.zone) for zone in cluster.zones if 0 < len(zone.addresses) <= ADDRESSES_MAX]
    names = [f"{label}.{cluster.domain}" for label in labels[:ZONES_MAX] if label]
    questions = [
        (cluster.domain, RdataType.SOA),
        *((name, kind) for name in names for kind in _ADDRESS_TYPES),
    ]
    addresses = list(cluster.servers.values())
    results = await asyncio.gather(*(_answers_of(report, address, questions) for address in addresses))
    for name, kind in questions:
        by_answer = {
            result[name, kind]: address for address, result in zip(addresses, results, strict=True) if result
        }
        if len(by_answer) < 2:
            continue
        servers = " and ".join(by_answer.values())
        if kind is RdataType.SOA:
            remedy = "Give them the same dns.servers, dns.ttl_s and dns.records_file."
            report.add("problem", "dns", f"The name servers {servers} have different records.", remedy)
        else:
            remedy = "That is right during a partition. Otherwise compare `edge members` on both."
            report.add(
                "warning", "dns", f"The name servers {servers} give different addresses for {name}.", remedy
            )


async def _answers_of(report: Diagnosis, address: str, questions: list[_Question]) -> _Answers:
    """What one server answers; nothing if it does not work."""
    protocol = "UDP"
    try:
        first = await _ask(address, questions[0])
        responses = [first, *await asyncio.gather(*(_ask(address, question) for question in questions[1:]))]
        protocol = "TCP"
        await dns.asyncquery.tcp(dns.message.make_query(*questions[0], flags=0), address, TIMEOUT_S)
    except _ERRORS as error:
        if ":" in address and getattr(error, "errno", 0) in (errno.ENETUNREACH, errno.EAFNOSUPPORT):
            report.add("note", "dns", f"The name server {address} was not asked: this machine has no IPv6.")
        else:
            remedy = "Check its dns.bind, and that firewalls pass port 53 for UDP and TCP."
            report.add("problem", "dns", f"The name server {address} does not answer by {protocol}.", remedy)
        return {}
    if first.rcode() or not first.flags & dns.flags.AA:
        text = f"The name server {address} does not serve the domain: it answers {dns.rcode.to_text(first.rcode())}."
        report.add("problem", "dns", text, "Check its dns.domain, and that it has joined the cluster.")
        return {}
    return {
        question: _texts(response.answer) for question, response in zip(questions, responses, strict=True)
    }


async def _ask(address: str, question: _Question) -> dns.message.Message:
    query = dns.message.make_query(*question, use_edns=0, flags=0)
    with suppress(dns.exception.Timeout):  # one datagram may be lost
        return await dns.asyncquery.udp(query, address, TIMEOUT_S / 2)
    return await dns.asyncquery.udp(query, address, TIMEOUT_S)


def _texts(sets: Iterable[dns.rrset.RRset]) -> frozenset[str]:
    return frozenset(str(data).lower() for rrset in sets for data in rrset)
