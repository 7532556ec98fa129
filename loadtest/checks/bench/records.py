"""Sizes on the wire: of a node's records (`gossip.record`), and of all gossip (`gossip.ratio`)."""

import random
import statistics
from collections.abc import Iterator

from edge.wire.compress import Compressor
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from loadtest.checks.bench.rows import Row
from loadtest.checks.traffic.recording import (
    encode_payload,
    node_records,
    read_payloads,
    with_key_ids,
    with_pod_names,
)

_RATIO_MAX = 0.31  # from this project's requirements


def record_size() -> Iterator[Row]:
    """One datagram with a node's member record, load and five most requested segments.

    Loads and segments come from the half of the recording that the dictionary was not trained on. The names and
    addresses of the demo's nodes are in the other half; those of pods are in neither.
    """
    payloads = read_payloads()
    half = len(payloads) // 2
    records = [with_key_ids(one) for one in node_records(payloads[half:], earlier=payloads[:half])]
    rng = random.Random(1)
    for suffix, what, chosen in (
        ("", "recorded in the demo", records),
        (".pods", "with names and addresses of pods", [with_pod_names(one, rng) for one in records]),
    ):
        encryptor = Encryptor(KeyRing.insecure("bench"), "bench", bytes(SESSION_BYTES), Compressor())
        plain = [encode_payload(one) for one in chosen]
        encrypted_bytes = statistics.fmean(len(encryptor.encrypt(one)) for one in plain)
        text = f"mean size of a node's record, load and top segments, {what}"
        yield Row(f"gossip.record{suffix}", f"{text}: encrypted", encrypted_bytes, "B", 120.0)


def compression_ratio() -> Iterator[Row]:
    """The datagrams in the half of the recording that the dictionary was not trained on; headers count, too."""
    payloads = read_payloads()
    plain = [encode_payload(one) for one in payloads[len(payloads) // 2 :]]
    encryptor = Encryptor(KeyRing.insecure("bench"), "bench", bytes(SESSION_BYTES), Compressor())
    ratio = sum(len(encryptor.encrypt(one)) for one in plain) / sum(map(len, plain))
    text = "compression ratio of gossip, recorded in the demo: bytes sent over bytes of JSON"
    yield Row("gossip.ratio", text, ratio, "", _RATIO_MAX)
