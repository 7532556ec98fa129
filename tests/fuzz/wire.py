"""Targets of gossip: frames, messages, bulk syncs, the Edge-Peer header, keys, and a node that receives payloads."""

import base64
import contextlib
import random

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import (
    Address,
    ConfigError,
    Durable,
    EventKind,
    HotSegment,
    Load,
    Member,
    PlaceQuality,
    PurgeRecord,
    Status,
    incarnation_of,
)
from edge.state.orders.purges import SavedPurges
from edge.wire import bulk, key_commands, messages, peer_auth
from edge.wire.compress import default_compressor
from edge.wire.errors import DecodeError
from edge.wire.frame import DATAGRAM_MAX_BYTES, FRAME_VERSION, HEADER, Decryptor, Encryptor
from edge.wire.keys import KeyRing, frame_key, key_id
from edge.wire.messages import decode, encode, join
from fuzz.target import Target, check

RING = KeyRing.insecure("fuzz")
CLUSTER = "fuzz"
OWN_ADDRESS, PEER_ADDRESS = Address("10.0.0.1", 7700), Address("10.0.0.2", 7700)
WALL_S = 1_795_000_000.0
_SESSION = b"session2"
_AEAD = AESGCM(frame_key(RING.keys[0], _SESSION, CLUSTER.encode()))
_LOAD = Load(10, 5000, 10, 200, 100, 1)


def member(name, address):
    return Member(
        name, incarnation_of(int(WALL_S)), Status.ALIVE, *address, admin="http://10.0.0.1:7701", zone="z"
    )


def all_messages():
    """One message of each kind."""
    other, at = member("2", PEER_ADDRESS), int(WALL_S * 1000) << 16
    version = int(WALL_S) * 20
    return [
        messages.Ping(7, "2", "1", version),
        messages.Ack(7, "2", int(WALL_S * 1000)),
        messages.PingReq(7, "2", "3", "10.0.0.3", 7700),
        messages.Nack(7, "2"),
        messages.Announce(other, 3),
        messages.Claim("1", incarnation_of(int(WALL_S)), Status.SUSPECT, "2"),
        messages.Loads(
            [messages.LoadRow("2", version, _LOAD, 9)],
            [messages.QualityRow("2", version, (PlaceQuality("pune", "jio", 3, 800, 900, 5),))],
            [messages.PeerScore("3", 40)],
        ),
        messages.Tops([messages.TopRow("2", version, (HotSegment("/live/1.m4s", 2.5),))]),
        messages.RootDigest(b"12345678"),
        messages.BucketDigests(b"1234" * messages.BUCKETS),
        messages.BucketEntries(3, "", "m", (("2", 5, Status.LEFT),), b"12345678"),
        messages.RecordRequest(("2", "3"), b"12345678"),
        messages.Join(other),
        messages.JoinReply("2", 5, 77),
        messages.EventMessage(Durable(EventKind.PURGE, "url:/live/1.m4s", at, "2", 60, "hard")),
        messages.Pull(),
        messages.PurgeMessage(PurgeRecord(5, 1, 9, "2", at, "url:/live/1.m4s", "hard", 60, ("backup",)), 20),
        messages.PurgePart(5, 2, 0, 20, b"[17,[5,2,9,", 20),
        messages.PurgeQuery(1, 0, [(5, 0)]),
        messages.PurgeHeads(1, 77, 0, 1000, 9, [messages.StreamRange(5, 1, 2, 9)]),
    ]


def payloads():
    return [
        *(join([encode(message)]) for message in all_messages()),
        join([encode(message) for message in all_messages()]),
    ]


def create_decryptor():
    return Decryptor(RING, CLUSTER, default_compressor())


def frame(data):
    """A datagram. Without the key, no valid one can be created."""
    decryptor = create_decryptor()
    try:
        decryptor.decrypt(data)
    except DecodeError:
        check(decryptor.sessions <= 1, "invalid datagrams created sessions")


def encrypt(body, dictionary):
    """A valid frame with any body."""
    counter = (1).to_bytes(6, "big")
    header = HEADER.pack(FRAME_VERSION, dictionary, key_id(RING.keys[0]), _SESSION, counter)
    return header + _AEAD.encrypt(bytes(6) + counter, body, header + CLUSTER.encode())


def encrypted(data):
    """The body of a frame from a node with the key. The first byte tells whether the body is compressed."""
    dictionary = default_compressor().dictionary_id if data[:1] > b"\x7f" else 0
    encrypted_frame = encrypt(data[1:], dictionary)
    try:
        payload = create_decryptor().decrypt(encrypted_frame, bulk.FRAME_MAX_BYTES)
    except DecodeError:
        return
    check(len(payload) <= max(65_536, len(data)), "it is too long after decompression")
    if len(payload) <= 65_536:
        again = Encryptor(RING, CLUSTER, b"session3", default_compressor()).encrypt(payload)
        check(
            create_decryptor().decrypt(again, bulk.FRAME_MAX_BYTES) == payload,
            "it changes if it is encrypted and decrypted again",
        )
    decode_messages(payload)


def decode_messages(data):
    """The messages of a datagram."""
    try:
        decoded = decode(data)
    except DecodeError:
        return
    check(
        decode(join([encode(message) for message in decoded])) == decoded,
        "messages change if they are encoded again",
    )
    for message in decoded:
        if isinstance(message, messages.Announce):
            short = messages.encode_record(message.member, message.away_s)
            check(decode(join([short])) == [message], "a record changes if it is sent in its short form")
        elif isinstance(message, messages.Loads):
            rows = b",".join(messages.encode_row(row) for row in message.rows)
            again = decode(b"[" + rows.join(messages.LOADS_FRAME) + b"]")
            check(again == [messages.Loads(message.rows)], "a row changes if it is sent in its short form")


def decode_bulk(data):
    """A request for a bulk sync, and a frame of the response."""
    with contextlib.suppress(DecodeError):
        request = bulk.decode_request(data)
        check(bulk.decode_request(encode(request)) == request, "a request changes if it is encoded again")
    with contextlib.suppress(DecodeError):
        records = bulk.decode_records(data)
        parts = bulk.batch_payloads(encode(message) for message in records)
        again = [message for part in parts for message in bulk.decode_records(part)]
        check(again == records, "records change if they are encoded again")


def gossip(data):
    """A node receives payloads from a member, one per line, at intervals."""
    identity = Identity(member("1", OWN_ADDRESS), CLUSTER, RING, b"session1", WALL_S)
    node = GossipNode(identity, GossipConfig(), random.Random(1), 0.0)
    node.start_purges(SavedPurges([], [], 0), 0.0, catch_up=False, had_peers=False)
    peer, reader = Encryptor(RING, CLUSTER, _SESSION, default_compressor()), create_decryptor()
    for turn, line in enumerate(data.split(b"\n")[:8], 1):
        if len(frame := peer.encrypt(line)) <= DATAGRAM_MAX_BYTES:
            node.receive_datagram(frame, PEER_ADDRESS, 0.1 * turn)
        if (due := node.next_timer()) is not None and due <= 0.1 * turn:
            node.handle_timer(0.1 * turn)
        while node.next_event():
            pass
        while event := node.next_durable():
            node.confirm_durable(event, 0.1 * turn)
        for entry in node.purges.take(10):
            node.purges.confirm(entry, 0.1 * turn)
        node.bulk.next()
        for datagram, _ in node.datagrams_to_send(0.1 * turn):
            check(len(datagram) <= DATAGRAM_MAX_BYTES, "a datagram is too long")
            decode(reader.decrypt(datagram))
    view = node.view()
    check(view.node("1") is not None, "the node is not in its own view")
    check(len(node.durables()) <= GossipConfig().events_max, "there are too many events")


def peer_header(data):
    """The Edge-Peer header, which authenticates requests between nodes."""
    header = data.decode(errors="surrogateescape")
    if source := peer_auth.verify_header(header, RING, CLUSTER, "1", WALL_S):
        at = int(header.split("; ")[1])
        check(
            header == peer_auth.create_header(RING, CLUSTER, source, "1", at),
            "it is valid, but was not created by the cluster",
        )


def read_keys_file(data):
    """A file with gossip keys."""
    text = data.decode(errors="replace")
    try:
        ring = KeyRing.parse(text, "keys")
    except ConfigError as error:
        check(bool(str(error)), "the error has no message")
        return
    again = "\n".join(base64.b64encode(key).decode() for key in ring.keys)
    check(KeyRing.parse(again, "keys") == ring, "the keys change if they are written and read again")


def key_command(data):
    """The event of a key rotation command: its key and its body on separate lines."""
    name, _, body = data.decode(errors="replace").partition("\n")
    if command := key_commands.parse_command(name, body):
        check(
            key_commands.parse_command(command.name, command.body) == command,
            "it changes if it is sent again",
        )
        key = key_commands.decrypt_key(command, RING, CLUSTER)
        check(key is None or key_id(key) == command.key, "it contains another key than it names")


def _key_commands():
    new = bytes(range(32))
    install = key_commands.create_install(new, RING, CLUSTER, bytes(key_commands.NONCE_BYTES))
    use, remove = (
        key_commands.KeyCommand("use", key_id(new)),
        key_commands.KeyCommand("remove", key_id(new), True),
    )
    return [f"{command.name}\n{command.body}".encode() for command in (install, use, remove)]


def _frames():
    encryptor = Encryptor(RING, CLUSTER, _SESSION, default_compressor())
    return [encryptor.encrypt(payload) for payload in payloads()]


def _bodies():
    blocks = [default_compressor().compress(payload) for payload in payloads()]
    return [*(b"\x00" + payload for payload in payloads()), *(b"\xff" + block for block in blocks if block)]


def _fetches():
    records = [
        message
        for message in all_messages()
        if isinstance(message, messages.Announce | messages.Loads | messages.EventMessage)
    ]
    return [
        encode(bulk.BulkRequest("2", "1", 5, b"1234" * messages.BUCKETS)),
        join([encode(message) for message in records]),
    ]


_KEYS = base64.b64encode(bytes(range(32))), base64.b64encode(bytes(range(1, 33)))

TARGETS = (
    Target("frame", frame, _frames, DATAGRAM_MAX_BYTES, share=1),
    Target("encrypted", encrypted, _bodies, DATAGRAM_MAX_BYTES, share=0.25, prefixes=(b"\x00", b"\xff")),
    Target(
        "messages",
        decode_messages,
        payloads,
        DATAGRAM_MAX_BYTES,
        share=3,
        prefixes=(b"", b"[[1,2,", b'[[0,1,"'),
    ),
    Target("bulk", decode_bulk, _fetches, 8192, prefixes=(b"", b"[16,", b'[[14,[0,"'), share=1.3),
    Target("gossip", gossip, payloads, 4096, share=0.03),
    Target(
        "peer_header",
        peer_header,
        lambda: [peer_auth.create_header(RING, CLUSTER, "2", "1", WALL_S).encode(), b"2; 1795000000; 00"],
        512,
        dictionary=(b"; ",),
        share=0.5,
    ),
    Target(
        "keys", read_keys_file, lambda: [b"# two\n" + _KEYS[0] + b"\n" + _KEYS[1] + b"\n"], 1024, share=0.4
    ),
    Target("key_orders", key_command, _key_commands, 1024, share=0.4, prefixes=(b"", b"keys:a1\n+3f:")),
)
