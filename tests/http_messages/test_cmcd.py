"""The CMCD parser (CTA-5004)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.http.cmcd import NOTHING, Cmcd, cmcd_argument, parse


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (
            'bl=21300,br=3200,bs,cid="final",d=4004,ot=v,sid="6e2fb550",st=l,tb=6000',
            Cmcd(br=3200, bl=21300, tb=6000, bs=True, ot="v", st="l", sid="6e2fb550"),
        ),
        ("mtp=25400, rtp=15000, su", Cmcd(mtp=25400, rtp=15000, su=True)),
        ("bs=false,su=true", Cmcd(su=True)),
        ("br=1,br=2", Cmcd(br=1)),
        ("br=-1,mtp=1e9,bl=,rtp=9999999999,ot=x,st=", NOTHING),
        ("br=" + "\N{ARABIC-INDIC DIGIT ONE}", NOTHING),
        (f'sid="{"x" * 100}"', Cmcd(sid="x" * 64)),
        ("com.example-key=1,br=5", Cmcd(br=5)),
        ("", NOTHING),
        ("br=(150),mtp=(900),st=ll,v=2", Cmcd(br=150, mtp=900, st="ll")),  # version 2, as hls.js writes it
        ("br=(200;v),tb=(64;a 3000;v),bl=(10;a+20;v)", Cmcd(br=200, tb=3000, bl=20)),  # and dash.js
        ("br=(64;a),tb=(),mtp=(x),bl=(1", Cmcd(br=64)),
    ],
)
def test_malformed_values_count_as_absent(text, said):
    assert parse("", [text]) == said


def test_cmcd_is_read_from_one_query_argument():
    query = "token=a%3Db&CMCD=br%3D3200%2Cbs%2Csid%3D%22abc%22&_HLS_msn=7"
    assert parse(cmcd_argument(query)) == Cmcd(br=3200, bs=True, sid="abc")
    assert cmcd_argument("xCMCD=br%3D1") == cmcd_argument("") == ""


@given(st.text(max_size=5000))
def test_junk_raises_nothing(junk):
    for said in (parse("", [junk]), parse(junk), parse(cmcd_argument(f"a=b&CMCD={junk}"))):
        assert all(one is None or one >= 0 for one in said[:5])
        assert len(said.sid) <= 64


NUMBERS = st.none() | st.integers(0, 999_999_999)
SAID = st.builds(
    Cmcd,
    *([NUMBERS] * 5),
    st.booleans(),
    st.booleans(),
    st.sampled_from(["", "v", "av", "tt"]),
    st.sampled_from(["", "v", "l"]),
    st.sampled_from(["", "abc"]),
)


@given(SAID)
def test_written_values_are_parsed_again(said):
    pairs = [
        name if value is True else f"{name}={value}" for name, value in said._asdict().items() if _told(value)
    ]
    assert parse("", pairs) == said


def _told(value):
    return value is not None and value is not False and value != ""
