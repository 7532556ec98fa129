from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from edge.model import Status
from edge.wire.errors import DecodeError
from edge.wire.messages import Announce, decode, encode, join
from edge.wire.signatures import Signer, has_valid_signature, signed_bytes
from virtual_network import member
from wire.strategies import members

SIGNER = Signer(bytes(32), "test")


@given(members, st.sampled_from(Status))
def test_signature_stays_valid_when_a_record_is_forwarded_or_others_change_its_status(record, status):
    [received] = decode(join([encode(Announce(SIGNER.sign(record)))]))
    assert has_valid_signature(received.member, "test")
    assert not has_valid_signature(received.member, "another")
    changed = structs.replace(received.member, status=status)
    same_owner_status = (status is Status.LEFT) == (record.status is Status.LEFT)
    assert has_valid_signature(changed, "test") is same_owner_status


@given(members, st.data())
def test_changed_byte_makes_the_signature_invalid(record, data):
    signed = SIGNER.sign(record)
    payload = bytearray(join([encode(Announce(signed))]))
    payload[data.draw(st.integers(0, len(payload) - 1))] ^= data.draw(st.integers(1, 255))
    try:
        [received] = decode(bytes(payload))
    except DecodeError:
        return
    if isinstance(received, Announce) and has_valid_signature(received.member, "test"):
        assert structs.replace(received.member, status=record.status) == signed
        assert (received.member.status is Status.LEFT) == (record.status is Status.LEFT)


@given(members, members)
def test_different_records_have_different_signed_bytes(one, other):
    one, other = (structs.replace(record, status=Status.ALIVE) for record in (one, other))
    assert (signed_bytes(one, "test") == signed_bytes(other, "test")) is (one == other)


def test_public_key_follows_the_standard():
    """RFC 8032 §7.1, test 1."""
    secret = bytes.fromhex("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")
    public = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"
    assert Signer(secret, "test").key.hex() == public


def test_signed_bytes_never_change():
    """Otherwise nodes of this version and of earlier ones would refuse each other's records."""
    record = structs.replace(member("7", zone="pune"), tags={"lon": "73.9", "lat": "18.5"}, keys=b"\x3f")
    assert signed_bytes(record, "demo") == (
        b'["edge member record 1","demo","7",117637120000000,false,"10.0.0.7",7700,"","","","pune","",'
        b'{"lat":"18.5","lon":"73.9"},"",0,"Pw=="]'
    )
