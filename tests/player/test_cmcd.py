from urllib.parse import unquote

from edge.player.cmcd import PlayerState, cmcd_query


def test_keys_are_sorted_and_encoded():
    state = PlayerState("ab12", "v", True, True, kbps=800.4, buffer_s=3.14159, throughput_kbps=2345)
    query = cmcd_query(state)
    assert unquote(query) == 'CMCD=bl=3100,br=800,bs,mtp=2300,ot=v,sf=h,sid="ab12",st=l,su'
    assert "," not in query
    assert '"' not in query


def test_unknown_values_are_left_out():
    assert unquote(cmcd_query(PlayerState("ab12", "m"))) == 'CMCD=ot=m,sf=h,sid="ab12",st=l'
    assert "bl=0," in unquote(cmcd_query(PlayerState("ab12", "a", buffer_s=0.0)))
