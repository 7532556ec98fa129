"""Origins are added, drained and removed while nodes run."""

import asyncio
import math
import time

import orjson
import pytest

from cache.fake_origin import PretendOrigin
from http_client import fetch
from programs import run_edge
from wait import until

HEALTH = "/healthz"


@pytest.fixture
async def origins():
    """Two origins with the same segments."""
    made = [PretendOrigin(), PretendOrigin()]
    for one in made:
        one.serve(HEALTH)
        for number in range(400):
            one.serve(f"/live/{number}.m4s", b"media", {"Cache-Control": "max-age=300"})
        await one.start()
    yield made
    for one in made:
        await one.stop()


@pytest.fixture
def origin(origins):
    return origins[0]


class Viewer:
    """Requests new segments, so that each is a fill."""

    def __init__(self, http, nodes):
        self._http, self._nodes, self._number = http, nodes, 0

    async def watch(self, count=20):
        for _ in range(count):
            self._number += 1
            path = f"/live/{self._number}.m4s"
            for node in self._nodes:
                answer = await fetch(self._http, node.member.public + path)
                assert answer.status == 200


async def command(node, *arguments):
    return await run_edge("origins", *arguments, f"--admin={node.member.admin}")


async def listed(node, *names):
    """The listed origins with these fields."""
    data = orjson.loads((await command(node, "--output=json")).output)["origins"]
    return [tuple(one[name] for name in names) for one in data]


@pytest.mark.sim
@pytest.mark.parametrize("service", ["", "live"])
async def test_origin_is_added_drained_and_removed(origins, running, http, tmp_path, service):
    first, second = origins
    settings = {"cache__peer_fill": "false", "origin__check_path": HEALTH, "origin__check_s": "0.05"}
    if service:
        (tmp_path / "services.toml").write_text('[[services]]\nname = "live"\npaths = ["/live/"]\n')
        settings["cache__services_file"] = str(tmp_path / "services.toml")
    nodes = await running.start_nodes("pune", "delhi", **settings)
    viewer, options = Viewer(http, nodes), [f"--service={service}"] if service else []

    def requests():
        return [sum(count for path, count in one.counts.items() if path != HEALTH) for one in origins]

    await viewer.watch()
    assert requests() == [40, 0]
    refused = await command(nodes[0], "drain", first.url, *options)
    assert refused.exit_code == 2
    assert "is the only origin" in refused.output

    added = await command(nodes[0], "add", second.url, "--weight=3", *options)
    assert added.stdout == f"add {second.url}: applied by 2 of 2 members\n"
    await viewer.watch(120)  # so many, because the ports decide which paths each origin gets
    at_first, at_second = requests()
    assert 0 < at_first - 40 < at_second
    await until(lambda: second.counts[HEALTH] > 4)

    watching = asyncio.gather(*(viewer.watch(30) for _ in range(4)))
    assert (await command(nodes[1], "drain", first.url, *options)).exit_code == 0
    await watching  # no request fails
    before = requests()[0]
    await viewer.watch()
    assert requests()[0] == before
    rows = [
        row for row in await listed(nodes[0], "service", "url", "weight", "changed_at") if row[0] == service
    ]
    assert rows == [(service, second.url, 3, "pune"), (service, first.url, 0, "delhi")]
    checks = first.counts[HEALTH]
    await until(lambda: first.counts[HEALTH] > checks)

    third = await running.start("kochi", **settings)
    await until(lambda: len(third.gossip.durables()) == 2)
    await Viewer(http, [third]).watch()
    assert requests()[0] == before, "a node that joins later follows the changes, too"

    assert (await command(nodes[0], "reset", first.url, *options)).exit_code == 0
    assert (await command(nodes[0], "remove", second.url, *options)).exit_code == 0
    before = requests()[1]
    await viewer.watch()
    assert requests()[1] == before
    rows = [row for row in await listed(nodes[1], "service", "url", "changed_at") if row[0] == service]
    # A service without origins of its own uses those of the cache.
    assert rows in ([(service, first.url, "")], [])


async def test_best_origin_is_first(origins, running):
    pune = await running.start(
        "pune", origin__check_path=HEALTH, origin__check_s="0.05", origin__failures="1"
    )
    assert (await command(pune, "add", "http://127.0.0.1:1")).exit_code == 0
    assert (await command(pune, "add", origins[1].url, "--priority=2")).exit_code == 0

    async def in_order():
        return await listed(pune, "url", "up") == [
            (origins[0].url, True),
            (origins[1].url, True),
            ("http://127.0.0.1:1", False),
        ]

    await until(in_order)


async def test_running_node_renews_its_changes(origins, running, monkeypatch):
    monkeypatch.setattr("edge.node.orders.events._RENEW_EVERY_S", 1)
    monkeypatch.setattr("edge.node.orders.events._RENEW_BELOW_S", math.inf)
    pune = await running.start("pune")
    await command(pune, "add", origins[1].url)
    [event] = pune.gossip.durables()
    await until(lambda: pune.gossip.durables()[0].expires_ms > event.expires_ms, 2)


async def test_changes_are_renewed_by_the_first_member(origins, running):
    pune, delhi = await running.start_nodes("pune", "delhi")
    await command(pune, "add", origins[1].url)
    await until(delhi.gossip.durables)
    [event] = pune.gossip.durables()
    for now, renewed in ((time.time(), False), (time.time() + 4 * 86_400, True)):
        pune.events.renew(pune.order_effects, now)
        assert pune.gossip.durables() == [event]
        delhi.events.renew(delhi.order_effects, now)
        assert (delhi.gossip.durables() != [event]) == renewed


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (["add", "127.0.0.1:80"], "has no scheme; use http"),
        (["add", "http://u:secret@a"], "contains a user or a password"),
        (["drain", "http://a"], "http://a is not among them"),
        (["add", "http://a", "--service=tv"], "no service is called 'tv'"),
    ],
)
async def test_mistakes_are_explained(running, arguments, problem):
    result = await command(await running.start("pune"), *arguments)
    assert result.exit_code == 2
    assert problem in result.output
    assert "secret" not in result.output
