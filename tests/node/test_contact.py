"""Warnings of a node that reaches no other one, although it expects some."""

import logging

from edge.node import contact
from wait import until


async def test_both_sides_warn_of_a_wrong_cluster_name(running, caplog, monkeypatch):
    monkeypatch.setattr(contact, "FIRST_AFTER_S", 1.0)
    monkeypatch.setattr(contact, "CHECK_EVERY_S", 0.1)
    caplog.set_level(logging.WARNING)
    await running.start("pune")
    await running.start("delhi", node__cluster="another")
    for begin in ("this node takes no viewers: it has not reached its seeds", "127.0.0.1:"):
        [warning, *_] = await until(lambda b=begin: [one for one in caplog.messages if one.startswith(b)], 15)
        assert "node.cluster" in warning
        assert "gossip.keys_file" in warning
