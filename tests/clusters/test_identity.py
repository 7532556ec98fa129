"""Signed member records: a process with another key cannot take over a node's name."""

import asyncio

from wait import until

UNSIGNED, SIGNED = "chennai", ("pune", "delhi", "kochi")


async def keys(cluster, name):
    """The key of each member, as one node knows it."""
    return {member: fields["key"] for member, fields in (await cluster.members(name)).items()}


async def test_name_cannot_be_taken_over_but_its_owner_may_restart(cluster, tmp_path):
    def signing(key):
        return {"identity_signatures": "verify", "identity_file": tmp_path / f"{key}.pem"}

    seed = await cluster.start_node(UNSIGNED)
    for name in SIGNED:
        await cluster.start_node(name, gossip_seeds=seed.gossip, **signing(name))
    names = (UNSIGNED, *SIGNED)
    await cluster.wait_until_joined(*names)
    known = await keys(cluster, "pune")
    assert known[UNSIGNED] == ""
    assert len({known[name] for name in SIGNED} - {""}) == len(SIGNED)
    assert all([await keys(cluster, name) == known for name in names])

    owner = cluster.nodes["kochi"]
    impostor = await cluster.start_node("kochi", gossip_seeds=seed.gossip, **signing("impostor"))
    await until(lambda: cluster.metric("pune", "edge_signatures_refused_total", reason="other_key"), 20)
    await asyncio.sleep(3)
    assert await keys(cluster, "pune") == await keys(cluster, "delhi") == known
    assert (await cluster.statuses("pune"))["kochi"] == "alive"
    assert owner.running  # without signatures, the second process of a name ends the first
    await impostor.crash()

    await owner.crash()
    restarted = await cluster.start_node("kochi", gossip_bind=owner.gossip, **signing("kochi"))
    await cluster.wait_until_joined(*names)
    assert await keys(cluster, "delhi") == known
    await restarted.stop()
