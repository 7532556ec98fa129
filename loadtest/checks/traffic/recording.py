"""`python -m loadtest record`: gossip payloads captured on the loopback device and decrypted with the cluster's key."""

import random
import socket
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import click
from msgspec.structs import replace

from edge.model import ConfigError, Member
from edge.wire.compress import Compressor
from edge.wire.errors import DecodeError
from edge.wire.frame import Decryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import (
    LOADS_FRAME,
    Announce,
    AnyMessage,
    LoadRow,
    Loads,
    TopRow,
    Tops,
    decode,
    encode,
    encode_record,
    encode_row,
)

RECORDING = Path(__file__).with_name("recorded.jsonl")
_PAYLOADS_MAX = 600
_ALL_IP, _INCOMING, _UDP = 0x0800, 0, 17  # packet(7), ip(7)
_PACKET_MAX_BYTES = 65_536
_KEY_ID = 239  # of no special meaning
Payload = list[AnyMessage]  # of one datagram


@click.command("record")
@click.option("--keys", type=click.Path(path_type=Path), required=True, help="The cluster's keys file.")
@click.option("--cluster", default="demo", show_default=True)
@click.option("--seconds", type=click.FloatRange(1, 3600), default=30.0, show_default=True)
@click.option(
    "--out", type=click.Path(path_type=Path), default=RECORDING, help="Default: the one in this package."
)
def record_command(keys: Path, cluster: str, seconds: float, out: Path) -> None:
    """Record the gossip payloads of a cluster on the loopback device (needs root)."""
    try:
        ring = KeyRing.parse(keys.read_text(), str(keys))
    except OSError as error:
        problem = f"{keys} cannot be read: {error.strerror}"
        raise ConfigError("--keys", problem, "name the cluster's keys file") from None
    decryptor, payloads = Decryptor(ring, cluster, Compressor()), []
    for datagram in _capture(time.monotonic() + seconds):
        try:
            payloads.append(decryptor.decrypt(datagram))
        except DecodeError:
            continue  # other traffic
    if not payloads:
        hint = "start `edge demo`; its keys are in its run directory"
        raise ConfigError("--cluster", f"no datagram of {cluster} can be decrypted with these keys", hint)
    chosen = _choose(payloads)
    out.write_bytes(b"\n".join(chosen) + b"\n")
    print(f"{len(chosen)} payloads in {out}")


def _choose(payloads: list[bytes]) -> list[bytes]:
    """A random sample in order, and the first record of each member, because these are sent only at the start."""
    rng = random.Random(1)
    first_records: dict[str, int] = {}
    for index, payload in enumerate(payloads):
        for message in decode(payload):
            if isinstance(message, Announce):
                first_records.setdefault(message.member.name, index)
    sample = rng.sample(range(len(payloads)), min(_PAYLOADS_MAX, len(payloads)))
    return [payloads[index] for index in sorted({*first_records.values(), *sample})]


def _capture(until: float) -> Iterator[bytes]:
    """UDP payloads on the loopback device."""
    try:
        sock = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(_ALL_IP))
        sock.bind(("lo", _ALL_IP))
    except OSError as error:
        raise ConfigError(
            "record", f"cannot read the loopback device: {error.strerror}", "run it as root"
        ) from None
    with sock:
        sock.settimeout(0.5)
        while time.monotonic() < until:
            try:
                packet, address = sock.recvfrom(_PACKET_MAX_BYTES)
            except TimeoutError:
                continue
            header_bytes = 4 * (packet[0] & 0x0F)
            if address[2] == _INCOMING and packet[9] == _UDP:
                yield packet[header_bytes + 8 :]


def read_payloads(file: Path = RECORDING) -> list[Payload]:
    """The recorded payloads; raises ConfigError if the file is missing or is no recording."""
    try:
        return [decode(line) for line in file.read_bytes().splitlines()]
    except (OSError, DecodeError) as error:
        raise ConfigError(
            str(file), f"is no recording ({error})", "create one: python -m loadtest record"
        ) from None


def node_records(payloads: Sequence[Payload], earlier: Sequence[Payload] = ()) -> list[Payload]:
    """A member record, a load and the most requested segments of the same node, for each load in `payloads`.

    Member records are sent when a cluster starts, so they may also come from `earlier` payloads. Raises ConfigError if
    there is no complete record.
    """
    members = {
        message.member.name: message
        for payload in (*earlier, *payloads)
        for message in payload
        if isinstance(message, Announce)
    }
    tops: dict[str, TopRow] = {}
    records: list[Payload] = []
    for message in (each for payload in payloads for each in payload):
        if isinstance(message, Tops):
            tops |= {row.node: row for row in message.rows}
        elif isinstance(message, Loads):
            complete = [row for row in message.rows if row.node in tops and row.node in members]
            records += [[members[row.node], Loads([row]), Tops([tops[row.node]])] for row in complete]
    if not records:
        raise ConfigError("recording", "has no complete node record", "record from the cluster's start on")
    return records


def with_pod_names(payload: Payload, rng: random.Random) -> Payload:
    """The same payload with names and addresses of Kubernetes pods instead of cities and loopback addresses."""
    names: dict[str, str] = {}

    def rename(name: str) -> str:
        return names.setdefault(name, f"edge-{rng.randrange(300)}")

    def move(member: Member) -> Member:
        host = f"10.{rng.randrange(40, 60)}.{rng.randrange(256)}.{rng.randrange(1, 255)}"
        urls = {"admin": f"http://{host}:7701", "public": f"http://{host}:7780"}
        return replace(member, name=rename(member.name), host=host, port=7700, tags={}, **urls)

    renamed: Payload = []
    for message in payload:
        if isinstance(message, Announce):
            renamed.append(Announce(move(message.member)))
        elif isinstance(message, Loads):
            renamed.append(Loads([LoadRow(rename(row.node), row.version, row.load) for row in message.rows]))
        elif isinstance(message, Tops):
            renamed.append(Tops([TopRow(rename(row.node), row.version, row.top) for row in message.rows]))
        else:
            renamed.append(message)
    return renamed


def with_key_ids(payload: Payload) -> Payload:
    """The same payload with the field for encryption keys, which members did not have when it was recorded."""
    return [
        Announce(replace(one.member, keys=_KEY_ID)) if isinstance(one, Announce) else one for one in payload
    ]


def encode_payload(messages: Payload) -> bytes:
    """Messages as nodes write them: load by load, and without empty fields."""
    return b"[" + b",".join(_encode(one) for one in messages) + b"]"


def _encode(message: AnyMessage) -> bytes:
    if isinstance(message, Loads) and not message.quality:
        return b",".join(map(encode_row, message.rows)).join(LOADS_FRAME)
    if isinstance(message, Announce):
        return encode_record(message.member, message.away_s)
    return encode(message)
