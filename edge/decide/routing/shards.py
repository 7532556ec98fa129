"""Divides the viewers of a zone into shards, and ranks the nodes for each shard by rendezvous hashing.

A shard is a group of viewers that content steering moves together. Its owner is the first node in its order. The
ranking depends on the capacities of the nodes, not on their current loads.
"""

import functools
import math
from typing import NamedTuple

from edge.decide.rendezvous import hash64, score

NodeCapacity = tuple[str, int]  # name and capacity of a node


class Shard(NamedTuple):
    """A group of the viewers of a zone."""

    zone: str
    number: int


@functools.lru_cache(maxsize=64)
def shard_orders(nodes: tuple[NodeCapacity, ...], zone: str, shards: int) -> tuple[tuple[str, ...], ...]:
    """The nodes of a zone in order of preference, for each of its `shards` shards.

    No node comes first for more shards than its share of the capacity allows.
    """
    total = sum(capacity for _, capacity in nodes)
    # How many more shards each node may own. The first node of a shard that has one left becomes its owner.
    free = {name: max(1, math.ceil(shards * capacity / total)) for name, capacity in nodes}
    orders = []
    for number in range(shards):
        order = list(rank_for_shard(nodes, Shard(zone, number)))
        owner = next((name for name in order if free[name]), None)
        if owner is not None:
            free[owner] -= 1
            order.remove(owner)
            order.insert(0, owner)
        orders.append(tuple(order))
    return tuple(orders)


@functools.lru_cache(maxsize=256)  # small, because capacities keep changing, and old ones rarely return
def rank_for_shard(nodes: tuple[NodeCapacity, ...], shard: Shard) -> tuple[str, ...]:
    """Names of the nodes by rendezvous hashing, weighted by capacity; they need not be in the shard's zone."""
    key = f"shard {shard.zone}/{shard.number}"
    return tuple(name for _, name in sorted((-score(key, name, capacity), name) for name, capacity in nodes))


@functools.lru_cache(maxsize=16_384)
def hash_fraction(text: str) -> float:
    """A number from 0 to 1 that depends only on `text`."""
    return hash64(text) / 2**64
