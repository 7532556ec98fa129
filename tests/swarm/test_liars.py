"""Nodes that lie with the cluster's key, or forge records of others; `python -m loadtest liars` simulates all."""

import pytest

from edge.gossip.trust.peer_monitor import PeerMonitor
from edge.gossip.trust.reputation import Fault
from loadtest.simulations.gossip.identities import all_sign
from loadtest.simulations.gossip.world import World
from loadtest.simulations.liars.forgeries import FORGERIES
from loadtest.simulations.liars.lies import (
    AFTER_S,
    HARMLESS,
    LIE_S,
    LIES,
    NODES,
    LieRun,
    measure_lie,
    start_run,
)

pytestmark = pytest.mark.nightly

LIAR = f"edge-{NODES - 1}"


@pytest.mark.parametrize("name", ["empty", "huge", "deaths", "slander"])
def test_liar_shifts_few_viewers_and_is_quarantined_for_a_time(name):
    effect = measure_lie(LIES[name])
    assert effect.shifted < 0.05
    assert not effect.wronged
    if name in HARMLESS:
        assert effect.quarantined_s is None
    else:
        assert effect.quarantined_s <= 10
        assert effect.released_s < AFTER_S


def test_without_the_peer_monitor_a_liar_attracts_most_viewers(monkeypatch):
    monkeypatch.setattr(PeerMonitor, "run_checks", lambda _self, _now: None)
    run = start_run(LIES["huge"])
    run.lying = True
    run.world.run(LIE_S / 3)
    assert [name for _, name in run.routes].count(run.liar.name) > 0.5 * len(run.routes)


class Forgery:
    """The last node forges records for four seconds; `changes` are the events that other nodes report."""

    def __init__(self, name, mode):
        self.changes = []
        world = World(1)
        world.signing = all_sign(mode)
        world.add_hosts(NODES)
        world.start_all()
        *hosts, liar = world.hosts.values()
        run = LieRun(world, liar, lying=True)
        world.run(2.0)
        world.on_event = self.on_event
        for _ in range(40):
            run.acts += 1
            FORGERIES[name].act(run)
            world.flush(liar)
            world.run(0.1)
        self.nodes = [host.node for host in hosts]

    def on_event(self, host, event):
        if LIAR not in (host.name, event.node) and event.kind != "forged":
            self.changes.append(event.text)

    def addresses_are_true(self):
        urls = {node.member.name: node.member.public for node in self.nodes}
        known = [one.member for node in self.nodes for one in node.view().nodes]
        return all(one.public == urls[one.name] for one in known if one.name in urls)


@pytest.mark.parametrize("name", FORGERIES)
def test_required_signatures_make_forgeries_useless(name):
    forgery = Forgery(name, "require")
    assert not forgery.changes
    assert forgery.addresses_are_true()
    assert all(node.trust.faults[Fault.FORGED] for node in forgery.nodes)
    reputations = [node._core.reputation for node in forgery.nodes]
    names = [f"edge-{number}" for number in range(NODES)]
    assert [name for name in names if max(one.score(name) for one in reputations) < 100] == [LIAR]


def test_optional_signatures_let_members_refute_forged_departures():
    forgery = Forgery("goodbye", "verify")
    assert forgery.changes
    assert all(one.endswith(("refuted it", "announced itself anew", "disowned")) for one in forgery.changes)
    assert forgery.addresses_are_true()


@pytest.mark.parametrize(("name", "text"), [("goodbye", " left"), ("stale", "announced itself anew")])
def test_without_signatures_forgeries_are_believed(name, text):
    assert any(one.endswith(text) for one in Forgery(name, "off").changes)
