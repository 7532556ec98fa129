"""Detecting changes in the order of nodes of a shard."""

from dataclasses import replace

import pytest

from decide.views import node, view
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringPolicy
from edge.model import Status
from edge.public.routing import shards
from edge.public.routing.shards import Shards

SHARD = Shard("west", 3)


class World:
    """A cluster view and a clock."""

    def __init__(self):
        self.now = 100.0
        self.view = view(node("goa", zone="west"), node("pune", zone="west"))
        self.shards = Shards(lambda: self.view, SteeringPolicy(), lambda: self.now)

    def first(self):
        steering = self.shards.order(SHARD)
        assert steering
        return steering.nodes[0]

    def kill(self, name):
        status = {name: Status.UNREACHABLE}
        nodes = (node(one, zone="west", status=status.get(one, Status.ALIVE)) for one in ("goa", "pune"))
        self.view = replace(self.view, version=self.view.version + 1, nodes=tuple(nodes))


@pytest.fixture
def world():
    return World()


def test_update_reports_a_change_once(world):
    first = world.first()
    assert not world.shards.update()
    world.kill(first)
    assert world.shards.update()
    assert not world.shards.update()
    assert world.first() != first
    assert world.shards.changes == 1


def test_update_reports_a_change_that_a_player_saw_first(world):
    first = world.first()
    world.kill(first)
    world.now += 1
    assert world.first() != first
    assert world.shards.update()
    assert not world.shards.update()


def test_order_that_no_player_uses_any_more_is_skipped(world):
    world.kill(world.first())
    world.now += shards.WATCHED_S
    assert not world.shards.update()


def test_new_view_with_the_same_order_is_no_change(world):
    world.first()
    world.view = replace(world.view, version=2)
    assert not world.shards.update()


def test_least_recently_requested_order_is_forgotten(world, monkeypatch):
    monkeypatch.setattr(shards, "SHARDS_MAX", 2)
    for number in (1, 2, 1, 3):
        world.shards.order(Shard("west", number))
    assert len(world.shards) == 2
    assert world.shards.forgotten == 1
