"""The cost of signed member records (`gossip.signed`): time, bytes, a mass join, and steady operation.

Simulated nodes share a cache of verified signatures, so their processor time is not measured but calculated: the
verifications of one node times the duration of one verification.
"""

import gc
import time
from collections.abc import Iterator
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.gossip.trust.signatures import Mode
from edge.wire.compress import default_compressor
from edge.wire.frame import Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import encode_record, join
from edge.wire.signatures import signed_bytes, verify
from loadtest.checks.bench.gossip_cost import cpu_micros, measure_gossip_cpu
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.identities import all_sign, signer_of
from loadtest.simulations.gossip.world import CLUSTER, World

NODES = 300
_SEEDS = 3
_TIMEOUT_S, _AFTER_S = 30.0, 5.0
_STEP_S = 0.1
_REPEAT = 2000


@dataclass(frozen=True, slots=True)
class MassJoin:
    """All nodes join at once; figures are for one node."""

    joined_s: float  # until all nodes know all
    sent_bytes: float
    verified: float  # records
    verified_max: int  # of any node in any second
    cpu_s: float


def signed_records() -> Iterator[Row]:
    """`gossip.signed`."""
    world = World(1)
    world.add_hosts(1)
    (host,) = world.hosts.values()
    member, signer = world.member(host), signer_of(host.name)
    signed = signer.sign(member)
    message = signed_bytes(signed, CLUSTER)
    verify_us = cpu_micros(lambda: verify.__wrapped__(signed.proof, message), _REPEAT)
    sign_us = cpu_micros(lambda: signer.sign(member), _REPEAT)
    size, unsigned_size = _datagram_bytes(encode_record(signed)), _datagram_bytes(encode_record(member))
    yield from rows_about(
        "signed member record",
        "gossip.signed",
        ("sign", "processor time for signing it", sign_us, "µs"),
        ("verify", "processor time for verifying its signature (Ed25519)", verify_us, "µs"),
        ("record", "size of a datagram with it", size, "B"),
        ("record.more", "size of its key and signature there", size - unsigned_size, "B"),
    )
    unsigned, signed_join = _mass_join("off"), _mass_join("verify")
    yield from rows_about(
        f"N={NODES} join at once, sim",
        "gossip.signed.storm",
        ("joined", "time until all nodes know all, signed", signed_join.joined_s, "s"),
        ("before", "time until all nodes know all, unsigned", unsigned.joined_s, "s"),
        ("bytes", "sent per node, signed", signed_join.sent_bytes / 1000, "kB"),
        ("plain", "sent per node, unsigned", unsigned.sent_bytes / 1000, "kB"),
        ("verified", "signatures verified per node", signed_join.verified, "records"),
        ("busiest", "most signatures that a node verified in a second", signed_join.verified_max, "records"),
        ("cpu", "processor time per node for verification", signed_join.verified * verify_us / 1000, "ms"),
        ("all", "processor time per node for everything else", 1000 * unsigned.cpu_s, "ms"),
    )
    before, after = (measure_gossip_cpu(all_sign(mode))[0].percent for mode in ("off", "verify"))
    text = f"processor time of a node, N={NODES}, all loads changing 10 times a second"
    yield Row("gossip.signed.share", f"{text}, signed", after, "% of a core", 2)
    yield Row("gossip.signed.share.more", f"{text}: increase by signing", 100 * (after / before - 1), "%", 5)


def _mass_join(mode: Mode) -> MassJoin:
    world = World(1, GossipConfig())
    world.signing = all_sign(mode)
    world.add_hosts(NODES)
    seeds = [host.address for host in list(world.hosts.values())[:_SEEDS]]
    gc.collect()
    start = time.process_time()
    for name in world.hosts:
        world.start(name, seeds)
    nodes = [host.node for host in world.hosts.values() if host.node]
    verified, verified_max = [[0] * NODES], 0

    def joined() -> bool:
        nonlocal verified_max
        verified.append([one.signatures.verified for one in nodes])
        second_ago = verified[max(0, len(verified) - 1 - round(1 / _STEP_S))]
        verified_max = max(
            verified_max, *(now - old for now, old in zip(verified[-1], second_ago, strict=True))
        )
        return all(len(one.view().alive) == NODES for one in nodes)

    joined_s = world.run_until(joined, _TIMEOUT_S, _STEP_S)
    assert joined_s is not None
    world.run(_AFTER_S)
    cpu_s = time.process_time() - start
    sent_bytes = sum(one.bytes for one in world.network.sent.values())
    total = sum(one.signatures.verified for one in nodes)
    return MassJoin(joined_s, sent_bytes / NODES, total / NODES, verified_max, cpu_s / NODES)


def _datagram_bytes(message: bytes) -> int:
    encryptor = Encryptor(KeyRing.insecure(CLUSTER), CLUSTER, b"signcost", default_compressor())
    return len(encryptor.encrypt(join([message])))
