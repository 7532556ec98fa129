import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from edge.model import (
    PLACES_TOLD,
    TOP_SEGMENTS,
    Durable,
    EventKind,
    HotSegment,
    Load,
    Member,
    PlaceQuality,
    Status,
    WayIn,
)
from edge.wire import messages as m
from edge.wire.errors import DecodeError
from wire.strategies import labels, members, names, ports, statuses, versions

counts = st.integers(0, 2**48)
streams = st.integers(0, 10_000_000)
loads = st.builds(Load, streams, counts, counts, streams, st.integers(0, 100), counts)
segments = st.builds(
    HotSegment, st.text(min_size=1, max_size=512), st.floats(0, 1e9, allow_nan=False).map(lambda x: x + 0.0)
)
places = st.builds(PlaceQuality, labels, labels, counts, counts, counts, st.integers(0, 1000), counts)
qualities = st.lists(places, max_size=PLACES_TOLD).map(tuple)
tops = st.lists(segments, max_size=TOP_SEGMENTS).map(tuple)
entries = st.lists(st.tuples(names, versions, statuses), max_size=5).map(tuple)
digests = st.binary(max_size=m.EVENTS_BYTES)
durables = st.builds(
    Durable,
    st.sampled_from(EventKind),
    st.text(min_size=1, max_size=512),
    versions,
    names,
    st.integers(1, 7 * 86_400),
    st.text(max_size=512),
)
every_message = st.one_of(
    st.builds(m.Ping, counts, names, names),
    st.builds(m.Ack, counts, names, counts),
    st.builds(m.Pull),
    st.builds(m.PingReq, counts, names, names, st.text(min_size=1, max_size=253), ports),
    st.builds(m.Nack, counts, names),
    st.builds(m.Announce, members),
    st.builds(m.Claim, names, versions, statuses, names),
    st.builds(
        m.Loads,
        st.lists(st.builds(m.LoadRow, names, counts, loads, counts), max_size=3),
        st.lists(st.builds(m.QualityRow, names, counts, qualities), max_size=3),
    ),
    st.builds(m.Tops, st.lists(st.builds(m.TopRow, names, counts, tops), max_size=3)),
    st.builds(m.RootDigest, st.binary(min_size=m.ROOT_BYTES, max_size=m.ROOT_BYTES)),
    st.builds(m.BucketDigests, st.binary(min_size=128, max_size=128)),
    st.builds(m.BucketEntries, st.integers(0, m.BUCKETS - 1), labels, labels, entries, digests),
    st.builds(m.RecordRequest, st.lists(names, max_size=5).map(tuple), digests),
    st.builds(m.EventMessage, durables),
    st.builds(m.Join, members),
    st.builds(m.JoinReply, names, versions, counts),
)


@given(st.lists(every_message, max_size=6))
def test_encoded_messages_are_decoded_to_the_same(sent):
    assert m.decode(m.join([m.encode(one) for one in sent])) == sent


@given(st.binary(max_size=300))
def test_junk_raises_nothing_but_a_decode_error(junk):
    with contextlib.suppress(DecodeError):
        m.decode(junk)


@given(st.lists(every_message, min_size=1, max_size=2), st.data())
def test_damaged_payload_raises_nothing_but_a_decode_error(sent, data):
    payload = bytearray(m.join([m.encode(one) for one in sent]))
    payload[data.draw(st.integers(0, len(payload) - 1))] = data.draw(st.integers(0, 255))
    with contextlib.suppress(DecodeError):
        m.decode(bytes(payload))


@pytest.mark.parametrize(
    "payload",
    [
        b"",
        b"{}",
        b"[[]]",
        b"[[99]]",  # unknown message
        b'[[0,1,"a"]]',  # too short
        b'[[0,-1,"a","b"]]',  # negative sequence number
        b'[[0,1,"","b"]]',
        b'[[5,"a",1,9,"b"]]',  # unknown status
        b'[[6,[["a",1,[1,1,1,1,101,1]]]]]',  # health above 100
        b'[[6,[["a",1,[1,1,1,1,99,1]],["b",-1,[1,1,1,1,99,1]]]]]',  # only the second row is invalid
        b'[[7,[["a",1,[["/p",NaN]]]]]]',
        b'[[7,[["a",1,[["/p",-1]]]]]]',
        b'[[7,[["a",1,[["/1",1],["/2",1],["/3",1],["/4",1],["/5",1],["/6",1]]]]]]',  # more than five
        b'[[8,"AAAA"]]',  # digest of the wrong length
        b"[" * 100_000,
    ],
)
def test_invalid_payload_is_rejected_as_a_whole(payload):
    with pytest.raises(DecodeError, match="decode"):
        m.decode(payload)


def test_later_versions_may_add_fields_at_the_end():
    assert m.decode(b'[[1,5,"pune",0,"new"]]') == [m.Ack(5, "pune")]
    [old] = m.decode(b'[[6,[["pune",7,[1,2,3,4,5,6]]]]]')
    assert old == m.Loads([m.LoadRow("pune", 7, Load(1, 2, 3, 4, 5, 6), applied=0)])


def test_rows_can_be_encoded_separately():
    rows = [m.LoadRow(name, 7, Load(1, 2, 3, 4, 5, 6)) for name in ("pune", "delhi")]
    framed = m.LOADS_FRAME[0] + b",".join(m.encode(row) for row in rows) + m.LOADS_FRAME[1]
    assert m.decode(m.join([framed])) == [m.Loads(rows)]
    assert m.decode(m.join([m.TOPS_FRAME[0] + m.TOPS_FRAME[1]])) == [m.Tops([])]


@given(members, st.integers(0, 2**31))
def test_record_without_its_empty_last_fields_is_decoded_to_the_same(member, away_s):
    for away in (0, away_s):
        assert m.decode(m.join([m.encode_record(member, away)])) == [m.Announce(member, away)]
    assert len(m.encode_record(member)) <= len(m.encode(m.Announce(member)))


ROW = m.LoadRow("pune", 7, Load(1, 2, 3, 4, 5, 6))
RECORD = Member("pune", 7, Status.ALIVE, "10.0.0.1", 7700)
ENCODED_RECORD = b'[4,["pune",7,0,"10.0.0.1",7700,"","","","","",{},"",0'


@pytest.mark.parametrize(
    ("encoded", "expected"),
    [
        (m.encode_row(ROW), b'["pune",7,[1,2,3,4,5,6,0],0]'),
        (m.encode_row(replace(ROW, keys=b"\x3f\xa1")), b'["pune",7,[1,2,3,4,5,6,0],0,"P6E="]'),
        (
            m.encode_row(replace(ROW, load=replace(ROW.load, bandwidth_kbps=9))),
            b'["pune",7,[1,2,3,4,5,6,0,9,0],0]',
        ),
        (
            m.encode_row(replace(ROW, load=replace(ROW.load, bandwidth_kbps=9, bandwidth_source=1))),
            b'["pune",7,[1,2,3,4,5,6,0,9,0,1],0]',
        ),
        (
            m.encode_row(replace(ROW, load=replace(ROW.load, way_in=WayIn(0, ("192.0.2.1",))))),
            b'["pune",7,[1,2,3,4,5,6,0,0,0,0,[0,["192.0.2.1"]]],0]',
        ),
        (m.encode(m.Claim("pune", 7, Status.SUSPECT, "delhi")), b'[5,"pune",7,1,"delhi"]'),
        (m.encode_record(RECORD), ENCODED_RECORD + b"]]"),
        (m.encode_record(RECORD, 5), ENCODED_RECORD + b"],5]"),
        (m.encode_record(replace(RECORD, keys=63)), ENCODED_RECORD + b",63]]"),
        (m.encode_record(replace(RECORD, proof=b"\x3f"), 5), ENCODED_RECORD + b',"","Pw=="],5]'),
    ],
)
def test_empty_last_fields_are_left_out(encoded, expected):
    assert encoded == expected
