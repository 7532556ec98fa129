"""Rotation of the gossip keys in a running cluster: in any order, and without undecryptable datagrams."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from edge.gossip.keys import GRACE_S
from edge.model import Address, ConfigError, Status
from edge.wire.errors import Drop
from edge.wire.keys import KEY_BYTES, KeyRing, key_id
from virtual_network import GENERATION, Network, load, member

SEED = Address("10.0.0.1", 7700)
OLD, NEW = bytes([1]) * KEY_BYTES, bytes([2]) * KEY_BYTES
ONLY_OLD, OLD_FIRST, NEW_FIRST, ONLY_NEW = (
    KeyRing(keys) for keys in ((OLD,), (OLD, NEW), (NEW, OLD), (NEW,))
)
ID_OLD, ID_NEW = key_id(OLD), key_id(NEW)


class KeyNetwork(Network):
    """Nodes with keys, which publish loads as often as real ones."""

    streams = 0

    def start_cluster(self, count, ring=ONLY_OLD):
        for number in range(1, count + 1):
            self.start(member(str(number)), SEED, ring=ring)
        self.run_until(self.all_joined)
        self.run_busy(1)

    def run_busy(self, seconds):
        for _ in range(int(seconds * 10)):
            self.streams += 1
            for node in self.nodes.values():
                node.update_load(load(self.streams), self.now)
            self.run(0.1)

    def rotate(self, ring, *names, forced=()):
        """Change the keys of these nodes, or of all."""
        for name in names or list(self.nodes):
            self.nodes[name].keys.rotate_to(ring, self.now, forced)

    def restart(self, name, ring, generation=GENERATION + 60):
        return self.start(member(name, generation), SEED, ring=ring)

    def undecryptable(self):
        """Number of datagrams that were dropped because of their key."""
        reasons = (Drop.UNKNOWN_KEY, Drop.AUTHENTICATION)
        return sum(node.counters.dropped[reason] for node in self.nodes.values() for reason in reasons)

    def rings(self):
        return [node.keys.ring for node in self.nodes.values()]


@pytest.fixture
def network():
    network = KeyNetwork()
    network.start_cluster(4)
    return network


def test_keys_are_rotated_step_by_step(network):
    for ring in (OLD_FIRST, NEW_FIRST, ONLY_NEW):
        network.rotate(ring)
        network.run_busy(GRACE_S + 2)
        assert network.rings() == [ring] * 4
    assert network.undecryptable() == 0
    assert network.all_joined()


def test_replacing_the_key_node_by_node_is_safe(network):
    keys = network.nodes["1"].keys
    for name in "1234":
        assert [ring.ids[0] for ring in network.rings()] == [ID_OLD] * 4
        network.rotate(ONLY_NEW, name)
        network.run_busy(1)
        assert name == "4" or "to encrypt with key" in keys.blocked_by()
    network.run_busy(GRACE_S + 2)
    assert network.rings() == [ONLY_NEW] * 4
    assert keys.is_rotated
    assert not keys.blocked_by()
    assert network.undecryptable() == 0


@pytest.mark.nightly
def test_unreachable_member_keeps_the_old_key_alive_and_can_return(network):
    network.crash("4")
    network.run_until(lambda: network.all_see("4", Status.UNREACHABLE))
    network.rotate(OLD_FIRST)
    network.run_busy(1)
    network.rotate(ONLY_NEW)
    network.run_busy(6)
    assert network.rings() == [NEW_FIRST] * 3
    assert "4 must encrypt with another key first" in network.nodes["1"].keys.blocked_by()
    returned = network.restart("4", ONLY_OLD)
    assert (
        network.run_until(lambda: network.all_see("4", Status.ALIVE) and len(returned.view().alive) == 4) < 1
    )
    network.run_busy(5)
    network.rotate(ONLY_NEW, "4")
    network.run_busy(GRACE_S + 2)
    assert network.rings() == [ONLY_NEW] * 4
    assert network.undecryptable() == 0


def test_node_without_the_new_key_is_locked_out_after_a_forced_removal(network):
    network.crash("4")
    network.run_until(lambda: network.all_see("4", Status.UNREACHABLE))
    network.rotate(ONLY_NEW, forced=(ID_OLD,))
    network.run_busy(GRACE_S + 2)
    assert network.rings() == [ONLY_NEW] * 3
    returned = network.restart("4", ONLY_OLD)
    network.run_busy(5)
    assert len(returned.view().alive) == 1
    for name, key in (("1", ID_OLD), ("4", ID_NEW)):
        [text] = [
            event.text
            for event in iter(network.nodes[name].next_event, None)
            if "does not have" in event.text
        ]
        assert f"encrypts with key {key:02x}, which this node does not have" in text


@pytest.mark.parametrize(("ring", "undecryptable"), [(NEW_FIRST, 0), (OLD_FIRST, 0), (ONLY_NEW, 2)])
def test_restarted_node_may_have_either_key_during_a_rotation(network, ring, undecryptable):
    network.rotate(OLD_FIRST)
    network.run_busy(1)
    network.crash("4")
    returned = network.restart("4", ring)
    network.run_until(lambda: len(returned.view().alive) == 4)
    network.run_busy(3)
    assert network.undecryptable() <= undecryptable


@pytest.mark.parametrize(("ring", "joins"), [(NEW_FIRST, True), (OLD_FIRST, True), (ONLY_NEW, False)])
def test_joining_node_needs_a_key_that_the_others_have(network, ring, joins):
    node = network.start(member("5"), SEED, ring=ring)
    network.run_busy(3)
    assert len(node.view().alive) == (5 if joins else 1)
    assert not joins or network.undecryptable() <= 1, "only the first datagram, before its keys are known"


def test_node_that_lost_its_new_key_can_rejoin_with_its_clock_set_back(network):
    for ring in (OLD_FIRST, NEW_FIRST):
        network.rotate(ring)
        network.run_busy(2)
    network.crash("4")
    returned = network.restart("4", ONLY_OLD, GENERATION - 3600)
    network.run_until(lambda: len(returned.view().alive) == 4 and network.all_see("4", Status.ALIVE))
    before = network.undecryptable()
    network.run_busy(2)
    assert network.undecryptable() == before


def test_each_recipient_gets_a_key_that_it_has(network):
    network.rotate(NEW_FIRST, "1", forced=(ID_NEW,))
    keys, backup, unknown = network.nodes["1"].keys, Address("192.0.2.2", 7709), Address("192.0.2.3", 7709)
    used = lambda recipient: keys.encryptor.encrypt(b"[]", recipient)[2]  # noqa: E731
    keys.learn_address("2", backup)
    assert [used(recipient) for recipient in (Address("10.0.0.2", 7700), "2", backup)] == [ID_OLD] * 3
    assert keys.ring_for("2").keys == (OLD, NEW)
    tried = []
    for _ in range(3):
        keys.on_seed_result(answered=False)
        tried.append(used(unknown))
    assert tried == [ID_NEW, ID_OLD, ID_NEW]
    keys.on_seed_result(answered=True)
    assert used(unknown) == ID_OLD


def test_number_of_remembered_addresses_is_bounded(network):
    keys = network.nodes["1"].keys
    for number in range(1000):
        keys.learn_address("2", Address("192.0.2.9", number))
        keys.learn_joiner(Address("192.0.2.9", number), bytes((ID_OLD,)))
    assert len(keys._backup_names) == len(keys._joining) == 256


def test_member_that_publishes_no_key_ids_blocks_a_rotation():
    network = KeyNetwork()
    network.start_cluster(2, KeyRing.insecure("test"))
    keys = network.nodes["1"].keys
    assert keys.own_ids == keys.ids_of("2") == b""
    assert keys.members_without(ID_OLD) == keys.members_needing(ID_OLD) == ["2"]


def test_ring_must_have_space_for_old_and_new_keys(network):
    keys = {key_id(key): key for key in (bytes([number]) * KEY_BYTES for number in range(40, 60))}
    keys.pop(ID_OLD, None)
    with pytest.raises(ConfigError, match="9 keys where 1 to 8"):
        network.rotate(KeyRing(tuple(keys.values())[:8]))
    assert network.rings() == [ONLY_OLD] * 4


STEPS = st.lists(
    st.tuples(
        st.sampled_from([ONLY_OLD, OLD_FIRST, NEW_FIRST, ONLY_NEW]), st.sampled_from("1234"), st.floats(0, 2)
    ),
    min_size=1,
    max_size=5,
)


@pytest.mark.nightly
@pytest.mark.sim
@settings(max_examples=6)
@given(STEPS, st.sampled_from([0.0, 0.1, 0.3]), st.integers(0, 5))
def test_no_order_of_changes_makes_datagrams_undecryptable(steps, loss, seed):
    network = KeyNetwork(seed=seed, loss=loss)
    network.start_cluster(4)
    for ring, name, seconds in steps:
        network.rotate(ring, name)
        network.run_busy(seconds)
    network.rotate(NEW_FIRST)
    network.run_busy(7)
    assert network.undecryptable() == 0
    assert network.rings() == [NEW_FIRST] * 4
