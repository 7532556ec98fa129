"""`edge members forget` with running nodes."""

import orjson

from edge.model import Status
from programs import run_edge
from wait import until


async def test_dead_member_is_removed_and_can_return(running):
    pune, delhi, _ = await running.start_nodes("pune", "delhi", "kochi")

    async def forget(name, *options):
        return await run_edge("members", f"--admin={pune.member.admin}", "forget", name, *options)

    refused = await forget("kochi")
    assert refused.exit_code == 2
    assert "kochi is alive; only a member that is unreachable or has left can be removed" in refused.output
    assert "no member is called 'k/x'" in (await forget("k/x")).output

    await running.crash("kochi")
    await until(lambda: pune.gossip.status_of("kochi") is Status.UNREACHABLE, 20)
    removed = await forget("kochi")
    assert removed.stdout == "kochi: removed; applied by 2 of 2 members\n"
    for node in (pune, delhi):
        listed = orjson.loads(
            (await run_edge("members", f"--admin={node.member.admin}", "--output=json")).output
        )
        assert {one["name"] for one in listed["members"]} == {"pune", "delhi"}

    returned = await running.start("kochi")
    await until(lambda: all(len(one.gossip.view().alive) == 3 for one in (pune, delhi, returned)), 20)
    await running.stop("kochi")
    await until(lambda: delhi.gossip.status_of("kochi") is Status.LEFT)
    assert orjson.loads((await forget("kochi", "-o", "json")).stdout)["members"] == 2
