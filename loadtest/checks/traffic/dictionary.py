"""`python -m loadtest train`: trains the zstd dictionary of the wire format.

It uses the first half of the recorded traffic; the benchmark `gossip.record` measures on the other half.
"""

import random
from pathlib import Path

import click
import zstandard

from edge.wire import compress
from loadtest.checks.traffic.recording import (
    RECORDING,
    encode_payload,
    node_records,
    read_payloads,
    with_pod_names,
)

DICTIONARY = Path(compress.__file__).with_name("traffic.zdict")
SIZE_BYTES = 8192  # smaller and larger dictionaries compress the other half less


@click.command("train")
@click.option(
    "--recorded", type=click.Path(path_type=Path), default=RECORDING, help="Default: the one in this package."
)
@click.option(
    "--out", type=click.Path(path_type=Path), default=DICTIONARY, help="Default: the one that edge uses."
)
def train_command(recorded: Path, out: Path) -> None:
    """Train the zstd dictionary of the wire format from recorded payloads."""
    payloads = read_payloads(recorded)
    payloads = payloads[: len(payloads) // 2]
    rng = random.Random(1)
    samples: list[bytes | bytearray | memoryview[int]] = []
    # Whole payloads, single records and single messages: small datagrams are many and gain most from a dictionary.
    for each in (payloads, node_records(payloads)):
        samples += [encode_payload(one) for one in each]
        samples += [encode_payload(with_pod_names(one, rng)) for one in each]
    samples += [encode_payload([message]) for one in payloads for message in one]
    trained = zstandard.train_dictionary(SIZE_BYTES, samples, level=compress.LEVEL).as_bytes()
    out.write_bytes(trained)
    print(f"{len(trained)} bytes from {len(samples)} samples in {out}")
