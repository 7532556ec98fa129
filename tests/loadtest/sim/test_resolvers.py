"""A match with routing by DNS. `make bench ROWS=dns.final` plays the whole final."""

from loadtest.load.scenario.load import load
from loadtest.simulations.match.command import create_setting
from loadtest.simulations.match.resolvers import play_with_dns

MATCH = """
curve = "viewers.csv"
fleet = { nodes = 16, capacity = 10_000 }
audience = { session_s = 300 }
"""


def test_a_shared_resolver_does_not_fill_its_zone(tmp_path):
    """Without a falling intake, Mumbai would have half as many viewers again as its share, and be full."""
    (tmp_path / "viewers.csv").write_text("seconds,viewers\n0,0\n200,80000\n600,126000\n")
    (tmp_path / "match.toml").write_text(MATCH)
    figures = play_with_dns(create_setting(load(str(tmp_path / "match.toml")), packets=False), "mumbai")
    assert 0.9 < figures.direct < 1
    assert 0.78 < max(figures.peak_loads.values()) < 0.85
