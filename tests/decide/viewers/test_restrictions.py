import pytest

from edge.config.services import Service
from edge.decide.viewers.restrictions import Restriction

COUNTRIES = {"1.0.0.1": "IN", "1.0.1.1": "IN", "2.0.0.1": "US", "2001:db8::1": "GB"}


@pytest.mark.parametrize(
    ("allow", "deny", "address", "reason"),
    [
        ("in", "", "1.0.0.1", ""),
        ("IN", "", "2.0.0.1", "country"),
        ("IN", "", "10.0.0.1", "unknown"),
        ("IN", "", "not an address", "unknown"),
        ("", "US", "2.0.0.1", "country"),
        ("", "US", "10.0.0.1", ""),
        ("IN 2.0.0.0/24", "", "2.0.0.1", ""),
        ("IN", "1.0.1.0/24", "1.0.1.1", "network"),
        ("IN", "1.0.1.0/24", "::ffff:1.0.1.1", "network"),
        ("IN", "::ffff:1.0.1.0/120", "1.0.1.1", "network"),
        ("1.0.1.1", "1.0.0.0/8", "1.0.1.1", ""),
        ("1.0.0.0/8", "IN", "1.0.1.1", ""),
        ("10.0.0.0/8", "", "1.0.0.1", "network"),
        ("", "2001:db8::/32", "2001:db8::1", "network"),
    ],
)
def test_smallest_network_decides_and_then_the_country(allow, deny, address, reason):
    restriction = Restriction(Service(name="live", allow=tuple(allow.split()), deny=tuple(deny.split())))
    assert restriction.refusal(address, lambda one: COUNTRIES.get(one, "")) == reason


def test_without_countries_a_list_of_them_refuses_all():
    assert Restriction(Service(name="live", deny=("US",))).refusal("2.0.0.1", None) == "unknown"
    assert Restriction(Service(name="live", deny=("1.0.0.0/8",))).refusal("2.0.0.1", None) == ""
