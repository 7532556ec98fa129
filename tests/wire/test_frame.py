import pytest
import zstandard
from hypothesis import given
from hypothesis import strategies as st

from edge.wire.compress import Compressor
from edge.wire.errors import DecodeError, Drop
from edge.wire.frame import DATAGRAM_MAX_BYTES, HEADER, OVERHEAD_BYTES, Decryptor, Encryptor
from edge.wire.keys import KeyRing, key_id

OLD, NEW = bytes(32), bytes([1]) * 32
RINGS = [KeyRing(keys) for keys in ((OLD,), (OLD, NEW), (NEW, OLD), (NEW,))]
ONLY_OLD, OLD_FIRST, NEW_FIRST, ONLY_NEW = RINGS
PAYLOAD = b'[[0,7,"pune","mumbai"]]'


def new_encryptor(ring=ONLY_OLD, cluster="demo", session=b"sessions", select_key=None):
    return Encryptor(ring, cluster, session, Compressor(), select_key)


def new_decryptor(ring=ONLY_OLD, cluster="demo", sessions_max=8192):
    return Decryptor(ring, cluster, Compressor(), sessions_max)


def drop_reason(decryptor, datagram):
    with pytest.raises(DecodeError) as error:
        decryptor.decrypt(datagram)
    return error.value.reason


@given(st.lists(st.binary(max_size=1300), max_size=5))
def test_frame_is_decrypted_once(payloads):
    encryptor, decryptor = new_encryptor(), new_decryptor()
    for payload in payloads:
        frame = encryptor.encrypt(payload)
        assert len(frame) <= len(payload) + OVERHEAD_BYTES
        assert decryptor.decrypt(frame) == payload
        assert drop_reason(decryptor, frame) is Drop.REPLAY


@given(st.binary(max_size=1500))
def test_junk_is_dropped(junk):
    assert drop_reason(new_decryptor(), junk) in Drop


@given(st.integers(0, 8 * (len(PAYLOAD) + OVERHEAD_BYTES) - 1))
def test_frame_with_a_changed_bit_is_dropped(bit):
    frame = bytearray(new_encryptor().encrypt(PAYLOAD))
    bit %= 8 * len(frame)
    frame[bit // 8] ^= 1 << bit % 8
    by_byte = {0: Drop.VERSION, 1: Drop.DICTIONARY, 2: Drop.UNKNOWN_KEY}
    reason = drop_reason(new_decryptor(), bytes(frame))
    assert reason in {by_byte.get(bit // 8, Drop.AUTHENTICATION), Drop.AUTHENTICATION}


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda frame: frame[: OVERHEAD_BYTES - 1], Drop.SHORT),
        (lambda frame: frame[:-1], Drop.AUTHENTICATION),
        (lambda frame: frame + bytes(DATAGRAM_MAX_BYTES), Drop.LONG),
        (lambda _frame: new_encryptor(cluster="other").encrypt(PAYLOAD), Drop.AUTHENTICATION),
        (lambda frame: b"\x02" + frame[1:], Drop.VERSION),
        (lambda frame: frame[:1] + b"\x00" + frame[2:], Drop.AUTHENTICATION),
    ],
)
def test_reason_for_a_dropped_frame(change, reason):
    assert drop_reason(new_decryptor(), change(new_encryptor().encrypt(PAYLOAD * 4))) is reason


@pytest.mark.parametrize(
    ("sender", "receiver"),
    [
        (ONLY_OLD, OLD_FIRST),
        (OLD_FIRST, ONLY_OLD),
        (NEW_FIRST, OLD_FIRST),
        (OLD_FIRST, NEW_FIRST),
        (ONLY_NEW, NEW_FIRST),
        (NEW_FIRST, ONLY_NEW),
    ],
)
def test_no_frame_is_lost_at_any_step_of_a_key_rotation(sender, receiver):
    assert new_decryptor(receiver).decrypt(new_encryptor(sender).encrypt(PAYLOAD)) == PAYLOAD


@given(st.lists(st.tuples(st.sampled_from(RINGS), st.sampled_from(RINGS)), max_size=12))
def test_changing_rings_neither_repeats_a_nonce_nor_forgets_seen_frames(steps):
    encryptor, decryptor, frames = new_encryptor(), new_decryptor(), []
    for sender, receiver in steps:
        encryptor.set_ring(sender)
        decryptor.set_ring(receiver)
        frames.append(frame := encryptor.encrypt(PAYLOAD))
        if sender.keys[0] in receiver.keys:
            assert decryptor.decrypt(frame) == PAYLOAD
            assert drop_reason(decryptor, frame) is Drop.REPLAY
        else:
            assert drop_reason(decryptor, frame) is Drop.UNKNOWN_KEY
    counters = [frame[HEADER.size - 6 : HEADER.size] for frame in frames]
    assert counters == sorted(set(counters)), "all keys of a session share one counter"


def test_frame_is_encrypted_with_the_key_selected_for_its_recipient():
    encryptor = new_encryptor(
        NEW_FIRST, select_key=lambda recipient: key_id(OLD if recipient == "pune" else NEW)
    )
    assert new_decryptor(ONLY_OLD).decrypt(encryptor.encrypt(PAYLOAD, "pune")) == PAYLOAD
    assert new_decryptor(ONLY_NEW).decrypt(encryptor.encrypt(PAYLOAD, "delhi")) == PAYLOAD


def test_key_can_be_replaced_by_another_one_with_the_same_id():
    keys = (number.to_bytes(32, "big") for number in range(2, 10_000))
    twin = KeyRing((next(key for key in keys if key_id(key) == key_id(OLD)),))
    encryptor, decryptor = new_encryptor(), new_decryptor()
    assert decryptor.decrypt(encryptor.encrypt(PAYLOAD)) == PAYLOAD
    decryptor.set_ring(twin)
    assert drop_reason(decryptor, encryptor.encrypt(PAYLOAD)) is Drop.AUTHENTICATION
    encryptor.set_ring(twin)
    assert decryptor.decrypt(encryptor.encrypt(PAYLOAD)) == PAYLOAD


def test_only_authentic_frames_add_a_session():
    decryptor = new_decryptor()
    for number in range(100):
        forged = HEADER.pack(1, 0, key_id(OLD), number.to_bytes(8, "big"), bytes(6)) + bytes(40)
        assert drop_reason(decryptor, forged) is Drop.AUTHENTICATION
    assert decryptor.sessions == 0


def test_number_of_sessions_is_limited():
    decryptor = new_decryptor(sessions_max=10)
    for number in range(100):
        decryptor.decrypt(new_encryptor(session=number.to_bytes(8, "big")).encrypt(PAYLOAD))
    assert decryptor.sessions == 10


def test_authentic_frame_with_a_decompression_bomb_is_dropped():
    class BombCompressor(Compressor):
        def compress(self, _payload):
            parameters = zstandard.ZstdCompressionParameters.from_level(
                19, format=zstandard.FORMAT_ZSTD1_MAGICLESS, write_content_size=1
            )
            return zstandard.ZstdCompressor(compression_params=parameters).compress(bytes(20_000_000))

    bomb = Encryptor(ONLY_OLD, "demo", b"sessions", BombCompressor()).encrypt(PAYLOAD)
    assert drop_reason(new_decryptor(), bomb) in {Drop.INFLATE, Drop.LONG}


def test_equal_payloads_give_different_frames():
    encryptor = new_encryptor()
    frames = {encryptor.encrypt(PAYLOAD) for _ in range(50)}
    frames.add(new_encryptor(session=b"anotherx").encrypt(PAYLOAD))
    assert len(frames) == 51
