"""Which requests follow a leader. The folder's worker is a mock."""

import asyncio
from types import SimpleNamespace

import pytest

from edge.cache.counters import CacheCounters
from edge.http.body import ArrivingBody
from edge.http.request import Request
from edge.http.response import Lease, Response, Vary
from edge.http.services import ServiceIndex
from edge.nginx.workers.collapsing import BODIES_MAX_BYTES, Collapser
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.replies import NoReply, Reply
from edge.nginx.workers.transaction import Transaction
from edge.public.gate import Decision, Outcome, Question

SIZE = BODIES_MAX_BYTES // 8
DRAIN = Decision(Outcome.ASK, questions=(Question.DRAIN,))


def transaction(path="/live/7.ts", decision=DRAIN, epoch=0):
    request = Request("GET", ServiceIndex().key_of(path), path, path, "", {})
    return Transaction(request, decision, epoch, 0, None, None)


async def forward(leader):
    response = Response(200, {}, ArrivingBody(SIZE, SIZE), lease=Lease(vary=Vary.NOTHING))
    return Reply(response, is_live=leader.request.path.startswith("/live/"))


@pytest.fixture
def collapser():
    return Collapser("pune", SimpleNamespace(counters=CacheCounters()), None, Counts())


async def follows(collapser, first, second):
    replies = [await collapser.get(request, forward) for request in (first, second)]
    return replies[0].response.body is replies[1].response.body


async def test_slow_recordings_leave_memory_for_live_segments(collapser):
    async def is_shared(path):
        return await follows(collapser, transaction(path), transaction(path))

    assert [await is_shared(f"/archive/{number}.ts") for number in range(10)] == [True] * 4 + [False] * 6
    assert [await is_shared(f"/live/{number}.ts") for number in range(5)] == [True] * 4 + [False]


@pytest.mark.parametrize(
    "other",
    [
        {"epoch": 1},
        {"decision": Decision(Outcome.ASK, questions=(Question.DRAIN, Question.SHED))},
        {"decision": Decision(Outcome.ASK, refusal=Response(403, {}), questions=DRAIN.questions)},
    ],
    ids=["after a purge", "may be shed", "refused"],
)
async def test_a_request_follows_none_that_the_gate_has_decided_differently(collapser, other):
    assert not await follows(collapser, transaction(), transaction(**other))


@pytest.mark.parametrize(("result", "leaders"), [(NoReply.FAILED, 1), (NoReply.RESTART, 5)])
async def test_a_failure_holds_for_a_moment_and_a_restart_does_not(collapser, result, leaders):
    for _ in range(5):
        assert await collapser.get(transaction(), lambda _: asyncio.sleep(0, result)) is result
    assert collapser.counts.leaders == leaders


async def test_only_objects_that_differ_between_viewers_are_remembered(collapser):
    async def without_lease(_):
        return Reply(Response(200, {}))

    await collapser.get(transaction("/live/7.ts"), forward)
    assert len(collapser._varies) == 0
    await collapser.get(transaction("/live/main.m3u8"), without_lease)
    assert len(collapser._varies) == 1
    await collapser.get(transaction("/live/main.m3u8"), forward)
    assert len(collapser._varies) == 0
