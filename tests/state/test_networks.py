import ipaddress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.model import ConfigError
from edge.state.networks import PrefixTable, parse_networks


def test_list_of_networks_in_a_setting():
    assert parse_networks(("10.0.0.0/8", "::1"), "x").lookup("10.2.3.4")
    with pytest.raises(ConfigError, match=r"x\[1\]: 'ten' is not a network"):
        parse_networks(("10.0.0.0/8", "ten"), "x")


def network(kind, address, prefix_length):
    return kind((address, prefix_length), strict=False)


NETWORKS = st.builds(
    network, st.just(ipaddress.IPv4Network), st.integers(0, 2**32 - 1), st.integers(0, 32)
) | st.builds(network, st.just(ipaddress.IPv6Network), st.integers(0, 2**128 - 1), st.integers(0, 128))


@given(st.lists(NETWORKS, max_size=12), st.data())
def test_lookup_finds_the_longest_prefix(entries, data):
    table = PrefixTable()
    added = [table.add(entry, str(entry)) for entry in entries]
    assert sum(added) == len(table) == len(set(entries))
    edges = [str(one.network_address) for one in entries] + [str(one.broadcast_address) for one in entries]
    address = data.draw(st.sampled_from([*edges, "1.2.3.4", "::1"]))
    parsed = ipaddress.ip_address(address)
    if isinstance(parsed, ipaddress.IPv6Address) and parsed.ipv4_mapped:
        parsed = parsed.ipv4_mapped
    matching = [entry for entry in entries if entry.version == parsed.version and parsed in entry]
    longest = str(max(matching, key=lambda entry: entry.prefixlen)) if matching else None
    assert table.lookup(address) == longest
