from collections import Counter
from dataclasses import dataclass, field

from hypothesis import given
from hypothesis import strategies as st

from decide.views import node, view
from edge.decide.origins.placement import ORIGIN, Order, fill_sources, without_failing
from edge.decide.rendezvous import score
from edge.model import Status

PATHS = [f"/live/v240/{number}.m4s" for number in range(200)]
ZONES = ("mumbai", "pune", "delhi")
CLUSTER = {f"{zone}-{number}": zone for zone in ZONES for number in range(4)}


def cluster(me, zones=CLUSTER, *replaced):
    nodes = {name: node(name, zone=zone) for name, zone in zones.items()}
    return view(*(nodes | {one.name: one for one in replaced}).values(), me=me)


def source_names(me, path, *hops, replaced=()):
    return [source.node or "origin" for source in fill_sources(cluster(me, CLUSTER, *replaced), path, hops)]


def owner_of(path, zone):
    """The only node of the zone that asks the origin first."""
    [owner] = [name for name in CLUSTER if CLUSTER[name] == zone and source_names(name, path)[0] == "origin"]
    return owner


def others_than(owner, zone="pune"):
    return [name for name in CLUSTER if CLUSTER[name] == zone and name != owner]


def test_all_nodes_of_a_zone_ask_the_same_owner():
    for path in PATHS:
        for zone in ZONES:
            owner = owner_of(path, zone)
            assert {source_names(name, path)[0] for name in others_than(owner, zone)} == {owner}


def test_each_node_owns_its_share_of_the_paths():
    owners = Counter(owner_of(path, "pune") for path in PATHS)
    assert all(30 <= owners[f"pune-{number}"] <= 70 for number in range(4))


def test_only_the_paths_of_a_lost_node_move():
    lost = node("pune-0", zone="pune", status=Status.SUSPECT)
    for path in PATHS:
        if (owner := owner_of(path, "pune")) != "pune-0":
            asker = next(name for name in others_than(owner) if name != "pune-0")
            assert source_names(asker, path, replaced=(lost,))[0] == owner


def test_order_of_sources():
    zone = sorted(
        (name for name in CLUSTER if CLUSTER[name] == "pune"), key=lambda name: -score(PATHS[0], name)
    )
    other_owners = {owner_of(PATHS[0], "mumbai"), owner_of(PATHS[0], "delhi")}
    orders = [source_names(name, PATHS[0]) for name in zone]
    [elsewhere] = {name for order in orders for name in order if name in other_owners}
    assert orders == [
        ["origin", elsewhere, zone[1], zone[2]],
        [zone[0], elsewhere, "origin", zone[2], zone[3]],
        [zone[0], elsewhere, zone[1], "origin", zone[3]],
        [zone[0], elsewhere, zone[1], "origin", zone[2]],
    ]


def test_failing_nodes_are_passed_over():
    for path in PATHS[:20]:
        owner = owner_of(path, "pune")
        views = {name: without_failing(cluster(name), [owner]) for name in others_than(owner)}
        sources = {name: [one.node for one in fill_sources(its, path, ())] for name, its in views.items()}
        assert not any(owner in names for names in sources.values())
        [successor] = [name for name, names in sources.items() if not names[0]]
        assert {names[0] for name, names in sources.items() if name != successor} == {successor}


def test_a_node_that_cannot_reach_the_origin_asks_the_others_first():
    for path in PATHS[:20]:
        owner = owner_of(path, "pune")
        names = [one.node for one in fill_sources(without_failing(cluster(owner), [""]), path, ())]
        assert names[0] in others_than(owner)
        assert names.index("") >= 2
        assert owner not in names


def test_a_zone_that_cannot_reach_the_origin_asks_another_zone_first():
    for path in PATHS[:20]:
        owner = owner_of(path, "pune")
        view = without_failing(cluster(owner), ["", *others_than(owner)])
        first, second = (one.node for one in fill_sources(view, path, ()))
        assert (first != "", second) == (True, "")


def test_requests_of_other_nodes_go_no_further_than_the_owner():
    for path in PATHS[:20]:
        owner = owner_of(path, "pune")
        hop, asker, _ = others_than(owner)
        assert source_names(owner, path, hop)[0] == "origin"
        assert source_names(asker, path, hop)[0] == owner
        for hops in (["delhi-1"], ["pune-1", "pune-2"], ["unknown"]):
            assert source_names("pune-0", path, *hops) == ["origin"]


def test_while_the_origin_fails_the_zone_is_first_asked_for_cached_objects():
    owner = owner_of(PATHS[0], "pune")
    sources = list(fill_sources(cluster(owner), PATHS[0], (), order=Order.COPIES_FIRST))
    assert [source.cached_only for source in sources] == [True, True, False, False, False, False]
    assert {CLUSTER[source.node] for source in sources[:2]} == {"pune"}
    assert sources[2] == ORIGIN


def test_on_a_detour_the_owner_asks_the_owners_of_two_other_zones_before_the_origin():
    owner = owner_of(PATHS[0], "pune")
    first, second, third, *_ = fill_sources(cluster(owner), PATHS[0], (), order=Order.DETOUR)
    assert {first.node, second.node} == {owner_of(PATHS[0], "mumbai"), owner_of(PATHS[0], "delhi")}
    assert third == ORIGIN
    other = others_than(owner)[0]
    assert next(fill_sources(cluster(other), PATHS[0], (), order=Order.DETOUR)).node == owner


def test_draining_and_highly_degraded_nodes_own_nothing():
    owner = owner_of(PATHS[0], "pune")
    for replaced in (node(owner, zone="pune", capacity=0), node(owner, zone="pune", level=4)):
        assert owner not in source_names(others_than(owner)[0], PATHS[0], replaced=(replaced,))


def test_a_single_node_asks_the_origin():
    assert list(fill_sources(view(node("a")), "/x", ())) == [ORIGIN]
    assert list(fill_sources(view(me="a"), "/x", ())) == [ORIGIN]


@given(
    st.dictionaries(st.sampled_from("abcdefgh"), st.sampled_from(["", "x", "y"]), min_size=1),
    st.lists(st.sampled_from("abcdefgh"), max_size=3),
    st.sampled_from(Order),
)
def test_sources_are_different_nodes_that_the_request_has_not_passed(zones, hops, order):
    me = min(zones)
    hops = [name for name in hops if name != me]
    sources = list(fill_sources(cluster(me, zones), "/live/1.m4s", hops, order=order))
    assert sources.count(ORIGIN) == 1
    names = [source.node for source in sources if source.node and not source.cached_only]
    assert len(set(names)) == len(names)
    assert not {me, *hops} & set(names)
    assert not any(source.url.endswith("/") for source in sources)


def shielded(me, *hops, replaced=(), **how):
    """The sources of the first path if delhi is the shield."""
    sources = fill_sources(cluster(me, CLUSTER, *replaced), PATHS[0], hops, shield_zone="delhi", **how)
    return [source.node or "origin" for source in sources]


def ranked(zone):
    return sorted(
        (name for name in CLUSTER if CLUSTER[name] == zone), key=lambda name: -score(PATHS[0], name)
    )


def test_order_of_sources_with_a_shield():
    pune, delhi, mumbai = ranked("pune"), ranked("delhi"), ranked("mumbai")
    assert shielded(pune[0])[:3] == [delhi[0], "origin", mumbai[0]]
    assert shielded(pune[2])[:4] == [pune[0], delhi[0], pune[1], "origin"]
    assert shielded(pune[0], pune[3], pune[1]) == [delhi[0], "origin"]  # through a further owner
    assert shielded(pune[0], order=Order.DETOUR)[:3] == [delhi[0], mumbai[0], "origin"]
    assert shielded(pune[0], order=Order.DIRECT)[0] == "origin"
    assert shielded(delhi[0])[0] == "origin"
    assert shielded(delhi[2])[:3] == [delhi[0], delhi[1], "origin"]


def test_draining_node_of_the_shield_is_passed_over_but_not_one_without_capacity():
    pune, delhi = ranked("pune"), ranked("delhi")
    for asker in (pune[0], delhi[2]):
        assert shielded(asker, replaced=[node(delhi[0], zone="delhi", health=0)])[0] == delhi[1]
        assert shielded(asker, replaced=[node(delhi[0], zone="delhi", capacity=0)])[0] == delhi[0]


@given(st.dictionaries(st.sampled_from(sorted(CLUSTER)), st.sampled_from(ZONES)), st.sampled_from(Order))
def test_request_leaves_its_zone_once_whatever_shield_each_node_has(shields, order):
    def follow(me, hops):
        assert me not in hops
        assert len(hops) <= 3
        for source in fill_sources(cluster(me), PATHS[0], hops, order=order, shield_zone=shields.get(me, "")):
            if source.node and not source.cached_only:
                assert {CLUSTER[hop] for hop in hops} <= {CLUSTER[me]}
                follow(source.node, (*hops, me))

    follow(ranked("pune")[-1], ())


@dataclass
class Zone:
    """Nodes of one zone with different views of it. Each caches what it fetched."""

    views: dict
    cached: set = field(default_factory=set)  # names of nodes
    origin_requests: Counter = field(default_factory=Counter)  # by name of the node

    def fetch(self, me, path, hops=()):
        """A request of a viewer or of another node arrives at a node."""
        assert me not in hops
        assert len(hops) <= 2
        assert all(score(path, me) > score(path, hop) for hop in hops)
        if me in self.cached:
            return
        source = next(fill_sources(self.views[me], path, hops))
        if source.node:
            self.fetch(source.node, path, (*hops, me))
        else:
            self.origin_requests[me] += 1
        self.cached.add(me)

    def first_owners(self, path):
        """The first owners according to the different views."""
        return {
            max((node.name for node in its.alive), key=lambda name: score(path, name))
            for its in self.views.values()
        }


@st.composite
def zones_that_disagree(draw, *, unknown_nodes=False):
    """Some nodes suspect others or do not know them."""
    names = [f"n{number}" for number in range(draw(st.integers(2, 8)))]
    states = [Status.ALIVE, Status.ALIVE, Status.ALIVE, Status.SUSPECT, *([None] if unknown_nodes else [])]
    views = {}
    for me in names:
        statuses = {name: draw(st.sampled_from(states)) if name != me else Status.ALIVE for name in names}
        views[me] = view(
            *(node(name, zone="x", status=its) for name, its in statuses.items() if its is not None), me=me
        )
    return Zone(views)


ORDERS = st.randoms(use_true_random=False)


@given(zones_that_disagree(), ORDERS, st.sampled_from(PATHS))
def test_nodes_that_disagree_never_loop_and_only_first_owners_ask_the_origin(zone, order, path):
    names = list(zone.views)
    order.shuffle(names)
    for me in names:
        zone.fetch(me, path)
    assert 1 <= sum(zone.origin_requests.values()) <= len(zone.first_owners(path))
    assert set(zone.origin_requests) <= zone.first_owners(path)


@given(zones_that_disagree(unknown_nodes=True), ORDERS, st.sampled_from(PATHS))
def test_each_node_that_does_not_know_all_others_may_add_one_request_to_the_origin(zone, order, path):
    names = list(zone.views)
    order.shuffle(names)
    for me in names:
        zone.fetch(me, path)
    unaware = sum(len(its.nodes) < len(names) for its in zone.views.values())
    assert 1 <= sum(zone.origin_requests.values()) <= len(zone.first_owners(path)) + unaware


@given(st.integers(2, 8), ORDERS)
def test_one_request_to_the_origin_in_whatever_order_nodes_miss(size, order):
    names = [f"n{number}" for number in range(size)]
    views = {me: cluster(me, dict.fromkeys(names, "mumbai")) for me in names}
    for path in PATHS[:10]:
        zone = Zone(views)
        order.shuffle(names)
        for me in names:
            zone.fetch(me, path)
        assert sum(zone.origin_requests.values()) == 1
