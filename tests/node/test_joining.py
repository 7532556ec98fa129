"""When a node that starts may take viewers."""

import asyncio
import socket
from collections import Counter
from contextlib import ExitStack

import orjson
import pytest

from cache.fake_origin import SEGMENT
from cluster import reserve_address
from edge.config import TOKEN_FIELD
from edge.gossip.joiner import SeedState
from edge.node.joining import ABSENCE_MAX_S, KEYS_PATIENCE_S, may_begin
from http_client import fetch
from kubernetes_api.fake_apiserver import FakeApiServer, pod
from programs import run_edge
from public.signing.signer import HOST, Signer
from surface.orders import KUBERNETES
from wait import until


@pytest.mark.parametrize(
    ("seeds", "expected"),
    [
        ("own", True),
        ("own absent absent", True),
        ("own answers silent", True),
        ("answers answers silent", True),
        ("own silent", False),
        ("own absent silent", False),
        ("answers silent", False),
        ("absent", False),
        ("", False),
    ],
)
def test_who_may_begin_a_cluster(seeds, expected):
    assert may_begin(Counter(SeedState[name.upper()] for name in seeds.split())) is expected


@pytest.mark.sim
class TestNodes:
    @pytest.fixture
    def signer(self, tmp_path):
        return Signer(tmp_path)

    @pytest.fixture
    def start(self, running, signer, tmp_path):
        """Starts a node that requires tokens, with the same folder each time."""

        async def start(name, **settings):
            (keys := tmp_path / f"{name}.json").write_bytes(signer.file.read_bytes())
            own = {
                "node__state_path": str(tmp_path / name),
                "signing__keys_file": str(keys),
                "signing__required_prefixes": "/live/",
                "signing__authority": HOST,
            }
            return await running.start(name, **own | settings)

        return start

    @pytest.fixture
    def statuses(self, http, signer):
        async def statuses(node, signer=signer):
            """For a load balancer, a subscriber, and one who is revoked."""
            targets = (f"{SEGMENT}?{TOKEN_FIELD}={signer.token(sub=name)}" for name in ("a", "thief"))
            return [(await fetch(http, node.member.public + one)).status for one in ("/v1/ready", *targets)]

        return statuses

    @pytest.fixture
    async def pune(self, start):
        pune = await start("pune")
        await pune.revoker.order({"subscribers": ["thief"]})
        return pune

    @pytest.mark.parametrize("ahead_s", [0, 180, -180])
    async def test_first_answers_of_a_new_node_are_right_whatever_its_clock_says(
        self, pune, start, running, statuses, ahead_s
    ):
        pune.gossip.purges.streams.records_max = 1  # so that only the table has the revocation
        await pune.events.create_purge({"urls": ["/a", "/b"]})
        await start("agra")
        running.ahead_s["delhi"] = ahead_s
        starting = asyncio.create_task(start("delhi"))
        delhi = await until(lambda: running.nodes.get("delhi"))
        while (found := await statuses(delhi))[0] != 200:
            assert found[2] != 200
            await asyncio.sleep(0.01)
        assert found == [200, 200, 403]
        await starting

    async def test_node_waits_until_a_member_has_given_it_the_revocations(self, pune, start, statuses):
        answer = pune.serving.queries.handlers.pop("revocations")
        delhi = await start("delhi")
        await asyncio.sleep(60)
        assert await statuses(delhi) == [503, 503, 503]
        pune.serving.queries.handlers["revocations"] = answer
        await asyncio.sleep(6)
        assert await statuses(delhi) == [200, 200, 403]

    async def test_nodes_that_start_together_begin_the_cluster(self, start, statuses):
        addresses = [str(reserve_address()) for _ in range(3)]
        seeds = ",".join([*addresses, "nowhere..:7700"])
        nodes = await asyncio.gather(
            *(
                start(name, gossip__bind=own, gossip__seeds=seeds)
                for name, own in zip("abc", addresses, strict=True)
            )
        )
        assert [await statuses(node) for node in nodes] == [[200, 200, 200]] * 3

    @pytest.mark.parametrize(
        ("away_s", "expected"), [(600, [200, 200, 403]), (ABSENCE_MAX_S + 600, [503] * 3)]
    )
    async def test_member_that_restarts_while_it_is_cut_off_goes_on_unless_it_was_away_for_long(
        self, pune, start, running, statuses, away_s, expected
    ):
        await start("delhi")
        await asyncio.sleep(2)
        await running.stop("delhi")
        running.ahead_s["delhi"] = away_s
        delhi = await start("delhi", gossip__seeds="nowhere..:7700")
        await asyncio.sleep(5)
        assert await statuses(delhi) == expected

    async def test_node_that_has_joined_goes_on_when_it_is_cut_off(self, pune, start, running, statuses):
        delhi = await start("delhi")
        await running.crash("pune")
        await asyncio.sleep(120)
        assert await statuses(delhi) == [200, 200, 403]

    async def test_revocations_outlive_all_pods_and_their_volumes(
        self, start, running, statuses, tmp_path, monkeypatch
    ):
        async def start_pod(name):
            await server.put(
                "pods", pod("127.0.0.1"), pod("127.0.0.9"), port=(address := reserve_address()).port
            )
            silent.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.9", address.port))
            return await start(name, gossip__bind=str(address), gossip__seeds="", **KUBERNETES)

        server, silent = FakeApiServer(), ExitStack()  # the other pod is on a machine that hangs
        await server.start()
        monkeypatch.setenv("KUBECONFIG", str(server.kubeconfig(tmp_path)))
        monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
        try:
            first = await start_pod("first")
            await first.revoker.order({"subscribers": ["thief", "a"]})
            await first.revoker.order({"subscribers": ["a"], "undo": True})
            await asyncio.sleep(3)
            await running.stop("first")
            server.errors["get"] = 503
            second = await start_pod("second")
            await asyncio.sleep(30)
            assert await statuses(second) == [503] * 3
            server.errors.clear()
            await asyncio.sleep(40)
            assert await statuses(second) == [200, 200, 403]
        finally:
            await running.end()
            await server.stop()
            silent.close()

    async def test_new_node_gets_keys_that_were_added_by_command(self, pune, start, statuses, tmp_path):
        new = Signer(tmp_path, "ES256", "new.json")
        added = await run_edge("signing-keys", "add", str(new.file), f"--admin={pune.member.admin}")
        assert added.exit_code == 0, added.output
        assert await statuses(await start("delhi"), new) == [200, 200, 403]

    async def test_node_joins_while_keys_are_replaced_by_file(self, pune, start, statuses, signer, tmp_path):
        keys = [one.jwk for one in (signer, Signer(tmp_path, name="new.json"))]
        (both := tmp_path / "both.json").write_bytes(orjson.dumps({"keys": keys}))
        delhi = await start("delhi", signing__keys_file=str(both))
        await asyncio.sleep(KEYS_PATIENCE_S + 2)
        assert await statuses(delhi) == [200, 200, 403]
