"""Measurements in the simulator, at sizes that take a moment."""

import pytest

from loadtest.simulations.gossip.cities import one_way_delay_s, places
from loadtest.simulations.gossip.event_spread import measure_event_spread
from loadtest.simulations.gossip.false_alarms import with_loss, with_pauses
from loadtest.simulations.gossip.measure import measure_crashes, measure_load_age, measure_quiet, percentile
from loadtest.simulations.gossip.regions import measure_cut_off, measure_regions


def test_cities_have_nodes_by_their_share_and_delays_by_distance():
    chosen = places(100)
    assert sum(one.city == "mumbai" for one in chosen) == 28
    by_city = {one.city: one for one in chosen}
    assert len(by_city) == 8
    # 1,150 km: 0.5 ms + 1.6 · 1,150 / 200,000 s
    assert one_way_delay_s(by_city["mumbai"], by_city["delhi"]) == pytest.approx(0.0097, abs=0.0004)
    assert one_way_delay_s(by_city["pune"], by_city["pune"]) == 0.0005


def test_event_spreads_quickly_with_few_datagrams():
    spread = measure_event_spread(40, 5, loss=0.1)
    assert spread.missed == 0
    assert spread.to_95_s < 0.1
    assert spread.to_all_s < 1
    assert spread.datagrams < 22


def test_load_age():
    age = measure_load_age(20, 0.1, seconds=1)
    assert 0.02 < age.p95_s < age.p99_s < 0.5
    assert age.sent.bytes > 1000


def test_regions(monkeypatch):
    monkeypatch.setattr("edge.gossip.regions.OTHERS_FROM", 20)
    figures = measure_regions(36, 3)
    assert 0.01 < figures.own_p95_s < 0.4
    assert 0.05 < figures.sums_p95_s < 2
    assert 0 < figures.cpu.percent < 100
    assert figures.cpu.received > 100


def test_region_that_is_cut_off(monkeypatch):
    monkeypatch.setattr("edge.gossip.regions.OTHERS_FROM", 20)
    detected_s, closed_s = measure_cut_off(36, 3)
    assert 0 < detected_s < 3
    assert 0 < closed_s < 3


def test_quiet_cluster_sends_little():
    sent = measure_quiet(10, seconds=10)
    assert sent.datagrams <= 5
    assert sent.bytes <= 600


def test_crash_detection():
    detection = measure_crashes(10, 2, changes_per_s=0)
    for not_alive_s, unreachable_s in zip(detection.not_alive_s, detection.unreachable_s, strict=True):
        assert 0 < not_alive_s < unreachable_s < 8


def test_loss_and_pauses_cause_no_false_alarm():
    assert with_loss(20, 0.25, 20).unreachable == 0
    assert with_pauses(12, 40).unreachable == 0


def test_percentile():
    assert [percentile(list(range(100)), share) for share in (0.5, 0.95, 0.99, 1.0)] == [50, 95, 99, 99]
