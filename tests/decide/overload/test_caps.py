"""The list of bitrate caps."""

import pytest

from edge.decide.overload.caps import CapReason, Caps
from edge.model import CappedViewers


def test_cap_of_the_provider_overrides_that_of_the_zone():
    caps = Caps("pune")
    caps.set_for_places({("mumbai", ""): 1500, ("mumbai", "bsnl"): 700, ("mumbai", "jio"): None})
    assert [caps.kbps_at(("mumbai", isp)) for isp in ("bsnl", "jio", "airtel", "")] == [700, None, 1500, 1500]
    assert caps.kbps_at(("pune", "bsnl")) is caps.zone_kbps is None


@pytest.mark.parametrize(
    ("reason", "listed_kbps"),
    [(CapReason.BANDWIDTH, 1500), (CapReason.SHARED, 1500), (CapReason.OVERRIDE, 800)],
)
def test_the_lowest_cap_applies_but_only_a_lasting_one_hides_renditions(reason, listed_kbps):
    caps = Caps("pune")
    caps.set_for_places({("pune", ""): 1500})
    caps.set_for_node(reason, 800)
    assert (caps.zone_kbps, caps.for_shared_responses().zone_kbps) == (800, 800)
    assert caps.listed_kbps_at(("pune", "jio")) == listed_kbps
    caps.set_for_node(reason, None)
    assert caps.zone_kbps == 1500


def test_each_viewer_counts_for_their_lowest_cap():
    viewers = {("goa", "jio"): 50, ("goa", "vi"): 10, ("goa", "airtel"): 40}
    caps = Caps("pune")
    assert caps.count_viewers(viewers, []) == ()
    caps.set_for_places({("goa", ""): 300, ("goa", "airtel"): None})
    caps.set_for_node(CapReason.BANDWIDTH, 1500)
    assert caps.count_viewers(viewers, [(899, 0.25)]) == (
        CappedViewers("goa", "", "quality", 300, 60),
        CappedViewers("pune", "", "bandwidth", 1500, 30),
        CappedViewers("pune", "", "link", 899, 10),
    )
