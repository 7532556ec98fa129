"""Member tables that share memory: thousands of simulated nodes start with equal records of each other.

A node gets its own copy of a member's entry when it first looks that member up, because it may then change the entry.
"""

from collections.abc import Sequence
from typing import Any

from edge.gossip.members import MemberTable, Peer
from edge.model import Member


class _SharedPeer(Peer):
    """An entry that several tables contain."""

    __slots__ = ()

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(f"{self.member.name} is shared: change the entry that `get` returns")


class _Peers(dict[str, Peer]):
    """The entries of one table by name; `values` and `items` may return shared ones, which are only read."""

    def get(self, name: str, default: Any = None) -> Any:
        """Return the entry of a member, which the caller may change."""
        peer = super().get(name, default)
        if type(peer) is _SharedPeer:
            peer = self[name] = Peer(peer.member, peer.status_since)
        return peer


def copy_entries(table: MemberTable) -> None:
    """Give a table its own copy of every entry, as in production."""
    for name in list(table._peers):
        table._peers.get(name)  # replaces a shared entry
    table._peers = dict(table._peers)


class SharedMembers:
    """The member table that results from merging `records` at the time `now`, for any number of nodes.

    All records must be of running members with different names and addresses.
    """

    def __init__(self, records: Sequence[Member], now: float) -> None:
        self._table = MemberTable(len(records))
        for record in records:
            self._table.merge(record, now)
        self._peers = {peer.member.name: peer for peer in self._table.peers()}
        for peer in self._peers.values():
            peer.__class__ = _SharedPeer

    def fill(self, table: MemberTable, own: Member) -> None:
        """Add all records to the table of a node that has only its `own` one, which must be among them."""
        shared = self._table
        me = table.get(own.name)
        assert me is not None
        assert me.member == own
        assert len(table) == 1
        peers = _Peers({own.name: me})  # the order is that of merging
        peers.update(self._peers)
        peers[own.name] = me
        table._peers, table._names = peers, {own.address: own.name} | shared._names
        table._root, table._buckets = shared.root, list(shared.bucket_digests)
        table._bucket_names = [list(names) for names in shared._bucket_names]
        table.counts = shared.counts.copy()
        table.version += shared.version - 1
        table.bad_addresses = shared.bad_addresses
