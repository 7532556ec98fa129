"""Which member records and claims a node accepts when records are signed."""

import random

import pytest
from msgspec import structs

from edge.gossip.trust.reputation import Fault
from edge.gossip.trust.signatures import FAILURES_MAX, PIN_S, RecordRefusal, Signing
from edge.model import KEY_BYTES, SIGNATURE_BYTES, Address, Status
from edge.wire.messages import Ack, Announce, Claim, Ping, RecordRequest
from edge.wire.signatures import Signer, has_valid_signature
from gossip.bench import Bench
from virtual_network import GENERATION, Network, member

OTHER_URL = "http://10.9.9.9:7780"
SEED = Address("10.0.0.1", 7700)


def signer(name):
    return Signer(random.Random(name).randbytes(KEY_BYTES), "test")


def signing(name, mode="verify", pin_s=PIN_S):
    return Signing(signer(name), mode, pin_s)


def signed(record, key=""):
    """The record, signed with the key of that name."""
    return signer(key or record.name).sign(record)


OWNER, LIAR = signed(member("2")), signed(member("3"))


def node_with_peers(mode="verify"):
    """Node 1, which knows the signed records of OWNER and LIAR."""
    bench = Bench(signing=signing("1", mode))
    bench.receive(Announce(OWNER), Announce(LIAR))
    assert bench.node.status_of("2") is bench.node.status_of("3") is Status.ALIVE
    return bench


def known_record(bench, name="2"):
    return bench.node.view().node(name).member


def newer(counter=1):
    return OWNER.incarnation + counter


FORGED = structs.replace(OWNER, incarnation=newer(), public=OTHER_URL)


@pytest.mark.parametrize(
    ("forged", "reason"),
    [
        (FORGED, RecordRefusal.INVALID),
        (structs.replace(FORGED, proof=b""), RecordRefusal.MISSING),
        (signed(FORGED, "3"), RecordRefusal.OTHER_KEY),
        (structs.replace(FORGED, status=Status.LEFT), RecordRefusal.INVALID),
        (structs.replace(OWNER, status=Status.LEFT), RecordRefusal.INVALID),
        (structs.replace(OWNER, incarnation=newer(), status=Status.SUSPECT), RecordRefusal.INVALID),
        (structs.replace(OWNER, status=Status.UNREACHABLE, zone="elsewhere"), RecordRefusal.INVALID),
        (structs.replace(OWNER, status=Status.LEFT, proof=OWNER.proof[:-1]), RecordRefusal.INVALID),
    ],
)
def test_forged_record_is_refused_and_its_sender_blamed(forged, reason):
    bench = node_with_peers()
    bench.receive(Announce(forged), source=LIAR.address)
    assert known_record(bench) == OWNER
    assert bench.node.signatures.refused[reason] == 1
    assert bench.node.trust.faults[Fault.FORGED] == 1
    assert ("forged", "2") in [(event.kind, event.node) for event in iter(bench.node.next_event, None)]


@pytest.mark.parametrize("status", [Status.ALIVE, Status.LEFT])
@pytest.mark.parametrize("signature", [b"", bytes(SIGNATURE_BYTES), OWNER.proof[KEY_BYTES:]])
def test_forged_claim_is_refused(status, signature):
    bench = node_with_peers()
    bench.receive(Claim("2", newer(), status, "2", signature), source=LIAR.address)
    assert known_record(bench) == OWNER
    assert sum(bench.node.signatures.refused.values()) == 1


@pytest.mark.parametrize("status", [Status.ALIVE, Status.LEFT])
def test_signed_claim_of_the_owner_is_accepted_and_forwarded(status):
    bench = node_with_peers()
    bench.sent()
    after = signed(structs.replace(OWNER, incarnation=newer(), status=status))
    claim = Claim("2", after.incarnation, status, "2", after.proof[KEY_BYTES:])
    bench.receive(claim, source=OWNER.address)
    assert known_record(bench) == after
    assert has_valid_signature(known_record(bench), "test")
    assert (LIAR.address, claim) in bench.sent()


def test_others_may_suspect_a_member_but_not_raise_its_incarnation():
    bench = node_with_peers()
    bench.receive(Claim("2", newer(), Status.SUSPECT, "3"), source=LIAR.address)
    assert known_record(bench) == OWNER
    assert (LIAR.address, RecordRequest(("2",))) in bench.sent()
    assert bench.node.signatures.claims_ahead == 1
    bench.receive(Claim("2", OWNER.incarnation, Status.SUSPECT, "3"), source=LIAR.address)
    assert known_record(bench) == structs.replace(OWNER, status=Status.SUSPECT)
    assert has_valid_signature(known_record(bench), "test")


def test_old_and_repeated_records_are_ignored_without_verification():
    bench = node_with_peers()
    latest = signed(structs.replace(OWNER, incarnation=newer(5), public=OTHER_URL))
    bench.receive(Announce(latest), source=OWNER.address)
    verified = bench.node.signatures.verified
    for _ in range(3):
        bench.receive(Announce(OWNER), Announce(latest), source=LIAR.address)
    assert known_record(bench) == latest
    assert bench.node.signatures.verified == verified
    assert not any(bench.node.signatures.refused.values())


@pytest.mark.parametrize(("mode", "status"), [("verify", Status.ALIVE), ("require", None)])
def test_unsigned_node_is_accepted_unless_signatures_are_required(mode, status):
    bench = node_with_peers(mode)
    bench.receive(Announce(member("4")), source=LIAR.address)
    assert bench.node.status_of("4") is status
    assert bench.node.trust.faults[Fault.FORGED] == 0


def test_signature_is_added_to_a_record_that_was_known_without():
    bench = node_with_peers()
    bench.receive(Announce(member("4")), Claim("4", member("4").incarnation, Status.SUSPECT, "2"))
    bench.receive(Announce(signed(member("4"), "5")), source=LIAR.address)
    assert known_record(bench, "4") == structs.replace(signed(member("4"), "5"), status=Status.SUSPECT)
    bench.receive(Announce(signed(structs.replace(member("4"), public=OTHER_URL))), source=LIAR.address)
    assert known_record(bench, "4").public == ""


def test_number_of_failed_verifications_is_limited_for_each_sender():
    bench = node_with_peers()
    forged = [structs.replace(FORGED, incarnation=newer(number)) for number in range(1, 30)]
    bench.receive(*map(Announce, forged), source=LIAR.address)
    refused = bench.node.signatures.refused
    assert (refused[RecordRefusal.INVALID], refused[RecordRefusal.NOT_CHECKED]) == (
        FAILURES_MAX,
        29 - FAILURES_MAX,
    )
    assert bench.node.trust.faults[Fault.FORGED] == 1
    genuine = signed(structs.replace(OWNER, incarnation=newer()))
    bench.receive(Announce(genuine), source=OWNER.address)
    assert known_record(bench) == genuine
    bench.receive(Announce(forged[-1]), source=LIAR.address, now=2.1)
    assert refused[RecordRefusal.INVALID] == FAILURES_MAX + 1


def test_senders_that_do_not_sign_are_not_blamed_for_forwarding():
    bench = node_with_peers()
    unsigned = member("4")
    bench.receive(Announce(unsigned))
    bench.receive(Announce(FORGED), source=unsigned.address)
    bench.receive(Announce(FORGED), source=Address("10.0.0.99", 7700))
    assert bench.node.signatures.refused[RecordRefusal.INVALID] == 2
    assert bench.node.trust.faults[Fault.FORGED] == 0


def test_only_a_record_with_this_nodes_key_stops_it():
    bench = node_with_peers()
    rival = structs.replace(bench.node.member, incarnation=(GENERATION + 900) << 16)
    for forged in (
        Announce(structs.replace(rival, proof=b"")),
        Announce(rival),
        Announce(signed(rival, "3")),
        Claim("1", rival.incarnation, Status.ALIVE, "1"),
    ):
        bench.receive(forged, source=LIAR.address, now=20.0)
        assert not bench.node.conflict
    bench.receive(Announce(signed(rival, "1")), source=LIAR.address, now=20.0)
    assert bench.node.conflict


def start(*modes, pin_s=PIN_S):
    """Nodes 1, 2, … that know each other. The first one is the only seed."""
    network = Network()
    for number, mode in enumerate(modes, 1):
        keys = signing(str(number), mode, pin_s) if mode != "off" else Signing()
        network.start(member(str(number)), SEED, signing=keys)
    network.run_until(network.all_joined)
    return network


def pinned_keys(network, name):
    """The key that each node has for a name."""
    nodes = [node.view().node(name) for node in network.nodes.values()]
    return [node.member.key for node in nodes if node]


def test_cluster_in_which_only_some_nodes_sign():
    network = start("off", "verify", "verify", "verify")
    network.run(5)
    assert pinned_keys(network, "1") == [b""] * 4
    for name in ("2", "3", "4"):
        assert pinned_keys(network, name) == [signer(name).key] * 4
    assert not any(any(node.signatures.refused.values()) for node in network.nodes.values())
    assert len({node._core.members.root for node in network.nodes.values()}) == 1


def test_unsigned_seed_is_not_listed_but_connects_the_others():
    network = Network()
    network.start(member("1"), SEED)
    for name in ("2", "3", "4"):
        network.start(member(name), SEED, signing=signing(name, "require"))
    network.run_until(lambda: all(len(network.nodes[name].view().alive) == 3 for name in ("2", "3", "4")))
    assert network.status("1", at="2") is None
    assert network.nodes["2"].signatures.refused[RecordRefusal.UNSIGNED]


def test_refutation_and_leave_are_signed_and_free_the_name():
    network = start("verify", "verify", "verify")
    wake = network.pause("3")
    network.run_until(lambda: network.status("3", at="1") is Status.SUSPECT)
    wake()
    network.run_until(network.all_joined)
    assert has_valid_signature(network.nodes["1"].view().node("3").member, "test")
    network.nodes["3"].leave(network.now)
    network.run(1)
    network.crash("3")
    network.run_until(lambda: network.all_see("3", Status.LEFT))
    network.start(member("3", GENERATION + 9), SEED, signing=signing("new"))
    network.run_until(network.all_joined)
    assert pinned_keys(network, "3") == [signer("new").key] * 3


def test_name_of_a_live_node_cannot_be_taken_over():
    network = start("verify", "verify", "verify")
    network.rename("3", to="owner")
    thief = structs.replace(member("3", GENERATION + 60), host="10.0.0.66")
    refused = network.start(thief, SEED, signing=signing("thief"))
    network.run(20)
    for at in ("1", "2", "owner"):
        node = network.nodes[at].view().node("3")
        assert (node.member.host, node.member.key, node.alive) == ("10.0.0.3", signer("3").key, True)
    assert not network.nodes["owner"].conflict
    assert "refused" in [event.kind for event in iter(refused.next_event, None)]


@pytest.mark.parametrize("generation", [GENERATION - 60, GENERATION + 900])
def test_unsigned_record_at_another_address_stops_no_node(generation):
    """Neither a running node nor one that has just started, although the liar answers for its name."""
    bench = node_with_peers()
    rival = structs.replace(bench.node.member, incarnation=generation << 16, host="10.0.0.66", proof=b"")
    at = 20.0 if generation > GENERATION else 1.0
    bench.receive(Announce(rival), source=LIAR.address, now=at)
    for tenth in range(40):
        bench.node.handle_timer(at + tenth / 10)
        for address, message in bench.sent():
            if isinstance(message, Ping) and address == rival.address:
                bench.receive(Ack(message.seq, rival.name), source=rival.address, now=at + tenth / 10)
    assert not bench.node.conflict


def test_second_process_with_a_copied_key_must_stop():
    network = start("verify", "verify", "verify")
    network.run(20)
    network.rename("3", to="owner")
    copy = structs.replace(member("3", GENERATION + 60), host="10.0.0.66")
    second = network.start(copy, SEED, signing=signing("3"))
    network.run_until(lambda: bool(second.conflict))
    network.crash("3")
    network.run(20)
    assert not network.nodes["owner"].conflict


@pytest.mark.parametrize("host", ["10.0.0.3", "10.0.0.33"])
def test_restarted_node_with_a_new_key_can_join_after_pin_s(host):
    network = start("verify", "verify", "verify", pin_s=10.0)
    network.run(3)
    network.crash("3")
    restarted = structs.replace(member("3", GENERATION + 4), host=host)
    network.start(restarted, SEED, signing=signing("new", pin_s=10.0))
    network.run(5)
    assert network.status("3", at="1") is not Status.ALIVE
    assert pinned_keys(network, "3")[:2] == [signer("3").key] * 2
    took_s = network.run_until(lambda: pinned_keys(network, "3") == [signer("new").key] * 3, 30)
    assert took_s > 5
    network.run_until(network.all_joined)


@pytest.mark.parametrize("mode", ["verify", "require"])
def test_clusters_with_equal_names_that_meet_are_told_why_they_see_half(mode):
    """Two releases whose pods have the same names, with one cluster id and each other as seeds."""
    network = Network()
    seeds = [Address("10.0.0.1", 7700), Address("10.0.1.1", 7700)]
    for site in (0, 1):
        for name in "12":
            record = structs.replace(member(name, GENERATION + site), host=f"10.0.{site}.{name}")
            node = network.start(record, *seeds, signing=signing(f"{site}-{name}", mode))
            network.rename(name, to=f"{site}-{name}")
            assert node.member.name == name
    network.run(30)
    for site, node in network.nodes.items():
        assert len(node.view().alive) == 2
        events = {event.kind: event.text for event in iter(node.next_event, None)}
        assert (
            "two nodes are called" in events.get("shared-name", "")
            or "under another name" in events["refused"]
        ), site
