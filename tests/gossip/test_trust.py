"""What a node accepts from peers that misbehave."""

import pytest
from msgspec import structs

from edge.gossip import rate_limiter
from edge.gossip.membership import NAMES_PER_ADDRESS_MAX
from edge.gossip.trust.peer_monitor import VISITS
from edge.gossip.trust.reputation import Fault
from edge.model import HotSegment, Status
from edge.wire.errors import Drop
from edge.wire.messages import Announce, Claim, LoadRow, Loads, PeerScore, TopRow, Tops, decode, encode
from gossip.bench import PEER, Bench
from virtual_network import GENERATION, Network, load, member

LIAR, OTHER, WITNESS = member("2"), member("3"), member("4")
LIAR_AT = PEER
VERSION = GENERATION * 20 + 5
SUSPICION = Claim(OTHER.name, OTHER.incarnation, Status.SUSPECT, LIAR.name)


@pytest.fixture
def bench():
    """A node with three peers."""
    bench = Bench()
    bench.receive(Announce(LIAR), Announce(OTHER), Announce(WITNESS))
    return bench


def distrust_liar(bench):
    for _ in range(4):
        bench.node._core.reputation.add_fault(LIAR.name, Fault.LOAD, 1.0)


def event_kinds(bench):
    return [event.kind for event in iter(bench.node.next_event, None)]


def test_distrusted_peer_may_only_report_about_itself(bench):
    distrust_liar(bench)
    rows = [LoadRow(OTHER.name, VERSION, load()), LoadRow(LIAR.name, VERSION, load(7))]
    bench.receive(Loads(rows), SUSPICION)
    assert bench.node.load_of(OTHER.name) is None
    assert bench.node.load_of(LIAR.name) == load(7)
    assert bench.node.status_of(OTHER.name) is Status.ALIVE
    assert bench.node.trust.ignored == 1


def test_distrusted_peer_may_only_name_its_own_popular_segments(bench):
    distrust_liar(bench)
    top = (HotSegment("/live/7.m4s", 10.0),)
    bench.receive(Tops([TopRow(peer.name, VERSION, top) for peer in (OTHER, LIAR)]))
    assert [bench.node._core.popularity.get(peer.name) is not None for peer in (OTHER, LIAR)] == [False, True]


def test_forwarded_suspicion_of_a_distrusted_peer_is_ignored(bench):
    distrust_liar(bench)
    bench.receive(SUSPICION, source=WITNESS.address)
    assert bench.node.status_of(OTHER.name) is Status.ALIVE


def test_node_refutes_suspicions_of_a_distrusted_peer(bench):
    distrust_liar(bench)
    bench.receive(Claim("1", bench.member.incarnation, Status.SUSPECT, LIAR.name))
    assert bench.node.member.incarnation > bench.member.incarnation


def test_quarantined_peer_gets_no_viewers(bench):
    public = structs.replace(LIAR, incarnation=LIAR.incarnation + 1, public="http://10.0.0.2:7780")
    bench.receive(Loads([LoadRow(LIAR.name, VERSION, load(7))]), Announce(public))
    assert bench.node.view().node(LIAR.name).takes_viewers
    distrust_liar(bench)
    for witness in (OTHER, WITNESS):
        bench.receive(Loads([], [], [PeerScore(LIAR.name, 0)]), source=witness.address)
    bench.node.handle_timer(1.6)
    shown = bench.node.view().node(LIAR.name)
    assert (shown.reputation, shown.quarantined, shown.takes_viewers) == (0, True, False)
    assert "quarantined" in event_kinds(bench)


def test_peer_scores_are_an_optional_field_of_loads():
    message = Loads([LoadRow(OTHER.name, VERSION, load())], [], [PeerScore(LIAR.name, 5)])
    assert decode(b"[" + encode(message) + b"]") == [message]
    assert decode(b"[[6,[],[]]]") == [Loads([])]


def test_forged_record_of_this_node_is_overridden(bench):
    forged = structs.replace(bench.member, incarnation=bench.member.incarnation + 1, public="http://10.9.9.9")
    bench.receive(Announce(forged))
    own = bench.node.member
    assert own.public == bench.member.public
    assert own.incarnation > forged.incarnation
    assert Announce(own) in [message for _, message in bench.sent()]
    assert bench.node.counters.disowned == 1


def test_own_record_with_another_status_is_refuted_but_not_forged(bench):
    bench.receive(Announce(structs.replace(bench.member, status=Status.SUSPECT)))
    assert bench.node.counters.disowned == 0
    assert bench.node.counters.refutations == 1


@pytest.mark.parametrize(("at", "score"), [(LIAR, 0), (OTHER, 100)])
def test_names_per_address_are_limited_and_only_their_announcer_is_blamed(bench, at, score):
    for number in range(100):
        bench.receive(Announce(structs.replace(at, name=f"sybil-{number}")), source=LIAR_AT)
    assert len(bench.node.view().nodes) == 3 + NAMES_PER_ADDRESS_MAX
    assert bench.node.counters.names_refused + bench.node.trust.ignored == 100 - (NAMES_PER_ADDRESS_MAX - 1)
    assert bench.node._core.reputation.score(at.name) == score


def test_datagrams_above_the_rate_limit_are_dropped(bench):
    for number in range(10_000):
        bench.receive(Loads([]), now=1.0 + number / 5000)
    dropped = bench.node.counters.dropped[Drop.FLOOD]
    assert dropped > 8500
    bench.receive(Loads([LoadRow(OTHER.name, VERSION, load())]), now=3.0, source=OTHER.address)
    assert bench.node.load_of(OTHER.name) == load()
    bench.node.handle_timer(3.1)
    bench.node.handle_timer(3.1 + rate_limiter.FLOOD_OVER_S + 1)
    assert [kind for kind in event_kinds(bench) if kind.startswith("flood")] == ["flood", "flood-over"]
    bench.receive(Loads([]), now=20.0)
    assert bench.node.counters.dropped[Drop.FLOOD] == dropped


def test_sudden_drop_of_a_reported_load_is_shown_gradually(bench):
    shown = []
    for number, streams in enumerate((600, 600, 0, 0)):
        now = 1.0 + number
        bench.receive(Loads([LoadRow(LIAR.name, GENERATION * 20 + 20 * number, load(streams))]), now=now)
        bench.node.handle_timer(now + 0.01)
        bench.receive(Announce(member(f"new-{number}")), now=now + 0.02)  # so that the view is built again
        shown.append(bench.node.view().node(LIAR.name).load.value.streams)
    assert shown[:2] == [600, 600]
    assert 600 > shown[2] > shown[3] > 300
    assert bench.node.load_of(LIAR.name) == load(0)


@pytest.mark.parametrize("reports_visits", [True, False])
def test_missing_viewers_alone_are_no_evidence(reports_visits):
    """Viewers need not follow a redirect. Only a node that does not report this node's own visits is to blame."""
    network = Network()
    network.start_cluster(5)
    trust, visits = network.nodes["1"].trust, 0
    for second in range(40):
        for name, node in network.nodes.items():
            node.update_load(load(visits if name == "5" else 50), network.now)
            for number in range(4):
                trust.on_redirect(name, f"{second} {number}", network.now)
        for name in trust.visits_due(network.now):
            assert name == "5"
            visits = VISITS if reports_visits else 0
            for number in range(VISITS):
                trust.on_visit(name, f"{second} {number}", network.now)
        network.run(1.0)
    assert (trust.faults[Fault.LOAD] > 0) is not reports_visits


@pytest.mark.parametrize("reported", [0, VISITS])
def test_visits_are_judged_even_if_no_more_viewers_are_sent_there(reported):
    network = Network()
    network.start_cluster(5)
    trust = network.nodes["1"].trust
    for second in range(20):
        for node in network.nodes.values():
            node.update_load(structs.replace(load(reported), rps=second), network.now)
        for number in range(VISITS if second == 14 else 0):
            trust.on_visit("5", str(number), network.now)
        network.run(1.0)
    assert (trust.faults[Fault.LOAD] > 0) is (reported == 0)
