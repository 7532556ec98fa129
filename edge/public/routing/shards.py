"""Shards of viewers: which shard a viewer belongs to, and the order of nodes for each shard.

A shard is a group of the viewers of a zone that content steering moves together. Its order is the list of nodes that
its players are told to use, the preferred one first.
"""

import hashlib
import random
import re
import time
from collections.abc import Callable
from dataclasses import dataclass

from edge.config import Config
from edge.decide.routing.shards import Shard
from edge.decide.routing.steering import SteeringAnswer, SteeringPolicy, SteeringTable
from edge.http.request import Request
from edge.state.view import ClusterView

# Query field in the Location of a live MPD: the session is running, and this is its shard.
QUERY = "edge-shard"
WATCHED_S = 5.0  # players and caches keep an order for less than this
STORED_S = WATCHED_S - 1  # by a cache in front, which forgets it when it changes
SHARDS_MAX = 16_384
_NUMBER = re.compile(rf"(?:^|&){QUERY}=(\d{{1,3}})(?=&|$)")


@dataclass(slots=True)
class _Order:
    """The order of nodes for a shard."""

    steering: SteeringAnswer
    table: SteeringTable  # from which it was computed
    requested_at: float  # most recently


@dataclass(eq=False, repr=False)
class Shards:
    """The order of nodes for each shard whose viewers ask for it."""

    view: Callable[[], ClusterView]  # the current state of the cluster
    policy: SteeringPolicy  # how to distribute viewers
    clock: Callable[[], float] = time.monotonic  # seconds, monotonic

    def __post_init__(self) -> None:
        self.changes = 0  # how often the nodes in an order have changed
        self.forgotten = 0  # orders removed because there were `SHARDS_MAX`
        self._orders: dict[Shard, _Order] = {}  # least recently requested first
        self._table = SteeringTable(self.view(), self.policy)
        self._table_at = self.clock()  # when `_table` was last compared with the view
        self._changed = False  # whether `order` has found a change since the last `update`

    def __len__(self) -> int:
        return len(self._orders)

    @property
    def table(self) -> SteeringTable:
        """The table for the current view; rebuilt after `ClusterView.max_age_s`, if the view changed."""
        now = self.clock()
        if now >= self._table_at + self._table.view.max_age_s:
            self._table_at = now
            self._refresh_table()
        return self._table

    def order(self, shard: Shard) -> SteeringAnswer | None:
        """The current order of nodes for a shard; None if no node is alive.

        It is cached until the table changes. Beyond `SHARDS_MAX`, the order that was not requested for longest is
        dropped.
        """
        now = self.clock()
        table = self.table
        order = self._orders.pop(shard, None)  # and put back at the end, as the most recently requested
        if order and order.table is table:
            order.requested_at = now
            self._orders[shard] = order
            return order.steering
        steering = table.steer(shard, order.steering if order else None)
        if steering is None:
            return None
        if order and order.steering.nodes != steering.nodes:
            self.changes += 1
            self._changed = True
        if len(self._orders) >= SHARDS_MAX:
            del self._orders[next(iter(self._orders))]
            self.forgotten += 1
        self._orders[shard] = _Order(steering, table, now)
        return steering

    def update(self) -> bool:
        """Recompute the orders that players may still use, the latest first.

        Return whether the nodes of any order have changed since the last call, here or in `order`.
        """
        now = self.clock()
        self._table_at = now
        changed, self._changed = self._changed, False
        if not self._refresh_table():
            return changed
        for shard, order in reversed(list(self._orders.items())):
            if now >= order.requested_at + WATCHED_S:  # the remaining ones were requested even earlier
                break
            steering = self._table.steer(shard, order.steering)
            if steering is None or steering.nodes != order.steering.nodes:
                changed = True
                self.changes += 1
            if steering is None:
                del self._orders[shard]
            else:
                order.steering = steering
                order.table = self._table
        return changed

    def _refresh_table(self) -> bool:
        """Rebuild the table if the view has changed, and return whether it has."""
        view = self.view()
        if view is self._table.view:
            return False
        self._table = SteeringTable(view, self.policy)
        return True


def steering_policy(config: Config) -> SteeringPolicy:
    """The policy that the settings describe."""
    steering = config.steering
    routing = config.routing
    return SteeringPolicy(
        shards=steering.shards,
        pathways=steering.pathways,
        ttl_s=steering.ttl_s,
        load_bound=routing.load_bound,
        full_load=routing.full_load,
        hysteresis=routing.hysteresis,
    )


def shard_number(request: Request, shards: int, rng: random.Random) -> int:
    """The shard of a viewer, below `shards`: from the query, else from the hash of its CMCD session id, else random.

    The viewer's address is not used, because thousands of viewers may share one.
    """
    if request.relay:  # the viewer's worker process has chosen the shard already
        return request.relay.shard
    if (number := _NUMBER.search(request.query)) and int(number[1]) < shards:
        return int(number[1])
    return hashed_shard(request.session, shards) if request.session else rng.randrange(shards)


def is_reload(request: Request) -> bool:
    """Whether a request is for the next version of a live MPD, by a viewer that some node has admitted."""
    return QUERY in request.query and _NUMBER.search(request.query) is not None


def hashed_shard(name: str, shards: int) -> int:
    """The shard of the viewer with a name."""
    digest = hashlib.blake2b(name.encode(errors="surrogateescape"), digest_size=8).digest()
    return int.from_bytes(digest, "big") % shards
