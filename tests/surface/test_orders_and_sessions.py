"""Orders and sessions pass between the last release and today's code: in one cluster, and by a node's folder."""

from types import SimpleNamespace

import pytest

from loadtest.load.nodes.program import flags_of
from needs import needs
from surface.orders import durable_orders, order, orders_at
from surface.processes import ROOT, ask, get, node, until, until_joined
from surface.sessions import SETTINGS, begin, follow, forgeries, plays, signed, without_route

pytestmark = pytest.mark.integration


@pytest.fixture(
    params=[pytest.param("embedded", marks=pytest.mark.nightly), pytest.param("nginx", marks=needs("nginx"))]
)
def backend(request):
    return request.param


@pytest.fixture
def start(backend, origin_url, tmp_path_factory):
    """Starts a node with the folder of its name."""
    folders = tmp_path_factory.mktemp("nodes")  # a short path, because it has sockets

    def start(name, **how):
        flags = [*flags_of(SETTINGS), "--cache-origin", origin_url, "--cache-peer-fill", "false"]
        if backend == "nginx":
            return node(name, *flags, nginx_folder=folders / name, **how)
        return node(name, *flags, "--cache-disk-path", folders / name, **how)

    return start


def test_orders_and_sessions_go_both_ways_in_one_cluster(start, released, backend):
    with start("old", code=released) as old, start("new", seeds=old.gossip) as new:
        both = (old, new)
        until_joined(*both)
        for one, other in (both, both[::-1]):
            paying, unpaid = (_begin(one, f"{name}-{one.name}", backend) for name in ("paying", "unpaid"))
            for target in (*paying, *unpaid):
                assert plays(target, follow(other.public, target)), target
                assert plays(target, get(other.public, without_route(target))), target
            for what, target in forgeries(paying[-1]).items() if backend == "nginx" else ():
                assert get(other.public, without_route(target)).status == 403, what
            path = f"/purged-at-{one.name}.mp4"
            before = _cache(other, path)
            order(one, "purge", {"url": path}, by=both)
            order(one, "revocations", {"subscribers": [f"unpaid-{one.name}"]}, by=both)
            for route, body in durable_orders(one.name):
                order(one, route, body, by=both)
            assert get(other.public, path).body != before
            _until_refused(other, unpaid[-1])
            assert plays(paying[-1], follow(other.public, paying[-1]))
        until(lambda: orders_at(old) == orders_at(new), "the nodes list different orders")


def test_lone_node_keeps_orders_and_sessions_through_update_and_rollback(start, released, backend):
    left, listed, ports = [], None, None
    for step, code in (("released", released), ("updated", ROOT), ("rolled-back", released)):
        with start("only", code=code, ports=ports) as only:
            until_joined(only)
            if listed:
                until(lambda listed=listed: orders_at(only) == listed, f"the {step} node lists other orders")
            for earlier in left:
                _assert_kept(only, earlier)
            if step != "rolled-back":
                left.append(_use(only, step, backend))
                listed, ports = orders_at(only), only.ports


def _use(one, name, backend):
    """Begin sessions, fill the cache and give orders."""
    paying, unpaid = _begin(one, f"paying-{name}", backend), _begin(one, f"unpaid-{name}", backend)
    kept, purged = f"/kept-{name}.mp4", f"/purged-{name}.mp4"
    bodies = {path: _cache(one, path) for path in (kept, purged)}
    order(one, "purge", {"url": purged}, by=(one,))
    order(one, "revocations", {"subscribers": [f"unpaid-{name}"]}, by=(one,))
    for route, body in durable_orders(name):
        order(one, route, body, by=(one,))
    until(lambda: ask(one.admin, "/v1/monsoon").json["level"] == 1, "the override is not applied")
    return SimpleNamespace(paying=paying, unpaid=unpaid[-1], kept=kept, purged=purged, bodies=bodies)


def _assert_kept(one, earlier):
    assert get(one.public, earlier.unpaid).status == 403
    for target in earlier.paying:
        assert plays(target, get(one.public, target)), target
    assert get(one.public, earlier.kept).body == earlier.bodies[earlier.kept]
    purged = get(one.public, earlier.purged)
    assert plays(earlier.purged, purged)
    assert purged.body != earlier.bodies[earlier.purged]
    until(lambda: ask(one.admin, "/v1/monsoon").json["level"] == 1, "the override is not applied")


def _begin(one, subscriber, backend):
    """The targets of an unsigned session, then those of a signed one."""
    free, paid = begin(one, "/free/main.m3u8"), begin(one, signed("/paid/main.m3u8", subscriber))
    assert all("/edge-node=" in target for target in (*free, *paid)), (free, paid)
    assert all(("/edge-token=" if backend == "nginx" else "?URISigningPackage=") in target for target in paid)
    return [*free, *paid]


def _cache(one, path):
    """Request an object until it is a hit. Return its body."""
    until(lambda: "; hit" in get(one.public, path).headers["Cache-Status"], f"{path} is not stored")
    return get(one.public, path).body


def _until_refused(one, target):
    target = without_route(target)
    until(lambda: get(one.public, target).status == 403, f"{one.name} serves a revoked subscriber")
