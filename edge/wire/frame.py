"""The encrypted frame: a plain header, then a payload encrypted with AES-256-GCM.

    version u8 | dictionary u8 | key id u8 | session 8 B | counter 6 B | ciphertext | tag 16 B

`dictionary` identifies the zstd dictionary of the payload; 0 means that the payload is not compressed. Header and
cluster id are authenticated as associated data, so that two clusters never merge by accident.

A session is eight random bytes, drawn when the process starts. The key of its frames is derived from the ring key,
the session and the cluster, and the nonce is the counter: no pair of key and nonce is ever used twice (PROTOCOL.md,
Frame). The session has a single counter for all ring keys. So this also holds when a key is removed from the ring and
added again, and a receiver needs only one replay window for each session.
"""

import struct
from collections import OrderedDict
from collections.abc import Callable

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from edge.model import Address
from edge.wire.compress import INFLATED_MAX_BYTES, Compressor
from edge.wire.errors import DecodeError, Drop
from edge.wire.keys import KeyRing, frame_key, key_id
from edge.wire.replay import ReplayWindow

FRAME_VERSION = 1
DATAGRAM_MAX_BYTES = 1400  # leaves space for the headers of overlay networks within 1,500 bytes
HEADER = struct.Struct(">BBB8s6s")
TAG_BYTES = 16
OVERHEAD_BYTES = HEADER.size + TAG_BYTES
SESSION_BYTES = 8
_COUNTER_BYTES = 6
_COUNTER_END = 1 << 8 * _COUNTER_BYTES
_UNCOMPRESSED = 0
_NONCE_PAD = bytes(12 - _COUNTER_BYTES)

Recipient = Address | str  # a node's address or name


class Encryptor:
    """Encrypts payloads into the frames of one session.

    Uses the first key of the ring, unless `select_key` returns the id of another one for the recipient.

    Args:
        ring: the cluster's keys.
        cluster: the cluster's id.
        session: eight random bytes, drawn for this process.
        compressor: shared with the decryptor.
    """

    def __init__(
        self,
        ring: KeyRing,
        cluster: str,
        session: bytes,
        compressor: Compressor,
        select_key: Callable[[Recipient], int] | None = None,
    ) -> None:
        assert len(session) == SESSION_BYTES
        self._cluster = cluster.encode()
        self._session = session
        self._compressor = compressor
        self._select_key = select_key
        self._counter = 0  # must never be reset, see above
        self.set_ring(ring)

    def set_ring(self, ring: KeyRing) -> None:
        """Use these keys from now on."""
        self._primary = key_id(ring.keys[0])
        self._aeads = {
            ident: AESGCM(frame_key(key, self._session, self._cluster)) for ident, key in ring.by_id().items()
        }

    def encrypt(self, payload: bytes, recipient: Recipient = "") -> bytes:
        """Return a frame, at most `OVERHEAD_BYTES` larger than the payload.

        The payload has at most `INFLATED_MAX_BYTES`. `recipient` is an address or a name; "" if it is unknown.
        """
        key = self._select_key(recipient) if self._select_key else self._primary
        assert len(payload) <= INFLATED_MAX_BYTES
        block = self._compressor.compress(payload)
        counter = self._counter.to_bytes(_COUNTER_BYTES, "big")
        assert self._counter < _COUNTER_END
        self._counter += 1
        dictionary = _UNCOMPRESSED if block is None else self._compressor.dictionary_id
        header = HEADER.pack(FRAME_VERSION, dictionary, key, self._session, counter)
        body = payload if block is None else block
        return header + self._aeads[key].encrypt(_NONCE_PAD + counter, body, header + self._cluster)


class Decryptor:
    """Decrypts frames of any session and any key of the ring, and rejects replayed ones.

    Only authentic frames add their session to the table. When the table is full, the session that was silent for
    longest is removed; its frames could then be replayed, but their messages are outdated and change nothing.
    """

    def __init__(self, ring: KeyRing, cluster: str, compressor: Compressor, sessions_max: int = 8192) -> None:
        self._keys = ring.by_id()
        self._cluster = cluster.encode()
        self._compressor = compressor
        self._sessions_max = sessions_max
        self._aeads: OrderedDict[tuple[int, bytes], AESGCM] = OrderedDict()
        self._windows: OrderedDict[bytes, ReplayWindow] = OrderedDict()

    def set_ring(self, ring: KeyRing) -> None:
        """Use these keys from now on. Replay windows are kept."""
        before, self._keys = self._keys, ring.by_id()
        for key, session in list(self._aeads):
            if self._keys.get(key) != before.get(key):  # removed, or replaced by another key with the same id
                del self._aeads[key, session]

    @property
    def sessions(self) -> int:
        """Number of known sessions, at most `sessions_max`."""
        return len(self._windows)

    def decrypt(self, datagram: bytes, max_bytes: int = DATAGRAM_MAX_BYTES) -> bytes:
        """Decrypt a frame of at most `max_bytes` and return its payload.

        Raises:
            DecodeError: with the reason to count.
        """
        if len(datagram) < OVERHEAD_BYTES:
            raise DecodeError(Drop.SHORT)
        if len(datagram) > max_bytes:
            raise DecodeError(Drop.LONG)
        header = datagram[: HEADER.size]
        version, dictionary, key, session, counter = HEADER.unpack(header)
        if version != FRAME_VERSION:
            raise DecodeError(Drop.VERSION)
        if dictionary not in (_UNCOMPRESSED, self._compressor.dictionary_id):
            raise DecodeError(Drop.DICTIONARY)
        aead = self._get_aead(key, session)
        try:
            body = aead.decrypt(_NONCE_PAD + counter, datagram[HEADER.size :], header + self._cluster)
        except InvalidTag:
            raise DecodeError(Drop.AUTHENTICATION) from None
        self._remember(key, session, aead)
        if not self._windows[session].accept(int.from_bytes(counter, "big")):
            raise DecodeError(Drop.REPLAY)
        return self._compressor.decompress(body) if dictionary else body

    def _get_aead(self, key: int, session: bytes) -> AESGCM:
        if known := self._aeads.get((key, session)):
            return known
        if (ring_key := self._keys.get(key)) is None:
            raise DecodeError(Drop.UNKNOWN_KEY)
        return AESGCM(frame_key(ring_key, session, self._cluster))

    def _remember(self, key: int, session: bytes, aead: AESGCM) -> None:
        self._aeads[key, session] = aead
        self._aeads.move_to_end((key, session))
        if session not in self._windows:
            self._windows[session] = ReplayWindow()
        self._windows.move_to_end(session)
        if len(self._aeads) > self._sessions_max:
            self._aeads.popitem(last=False)
        if len(self._windows) > self._sessions_max:
            self._windows.popitem(last=False)
