"""The connections over which nodes ask each other."""

import asyncio

import pytest

from edge.decide.viewers.census import EVERY_S
from edge.node import member_queries
from edge.report import copies
from wait import until

QUESTIONS = 5


@pytest.fixture
async def pair(running, monkeypatch):
    """A function with which Pune asks Delhi, and the connections at Delhi's public port."""
    monkeypatch.setattr(copies, "EVERY_S", 3600)  # offers of records would open connections too
    pune, delhi = await running.start_nodes("pune", "delhi")
    await asyncio.sleep(30)  # new nodes have questions of their own

    async def echo(argument):
        return argument

    async def ask():
        queries = pune.serving.queries
        return await queries.ask(queries.others(), "echo", "hello", str, 1)

    delhi.serving.queries.handlers["echo"] = echo
    return ask, delhi._viewer_connections.connections


async def test_questions_at_the_pace_of_the_census_share_a_connection(pair):
    ask, connections = pair
    before = connections.accepted
    for _ in range(QUESTIONS):
        assert await ask() == {"delhi": "hello"}
        await asyncio.sleep(EVERY_S)
    assert connections.accepted == before + 1
    await until(lambda: len(connections) == 0, within_s=15)


async def test_a_large_cluster_keeps_no_connections(pair, monkeypatch):
    monkeypatch.setattr(member_queries, "_KEEP_ALIVE_MEMBERS_MAX", 1)
    ask, connections = pair
    assert await ask() == {"delhi": "hello"}
    await until(lambda: len(connections) == 0, within_s=1)


async def test_a_question_is_repeated_if_it_crosses_the_close_of_its_connection(pair, running):
    ask, _ = pair
    handlers = running.nodes["delhi"].serving.queries.handlers
    echo = handlers["echo"]
    assert await ask() == {"delhi": "hello"}

    async def close_once(argument):
        handlers["echo"] = echo
        for connection in list(running.nodes["delhi"]._viewer_connections.connections._connections):
            connection.abort()
        return argument

    handlers["echo"] = close_once
    assert await ask() == {"delhi": "hello"}
    assert running.nodes["pune"].serving.queries.failures == 0
