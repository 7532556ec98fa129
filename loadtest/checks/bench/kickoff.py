"""`serve.kickoff`: a node under a CPU limit has viewers, and then gets far more newcomers than it can take."""

import asyncio
import itertools
import statistics
from collections.abc import Callable, Collection, Iterator
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any

import uvloop

from edge.net.machine import allow_open_files
from loadtest.checks.bench.misses import RENDITION_KBPS, VIEWERS_EACH, rendition_numbers
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.paced_origin import SEGMENT_S
from loadtest.checks.bench.sizing import stored_values
from loadtest.checks.bench.viewers.costs import Server
from loadtest.checks.bench.viewers.cpu_limit import CpuLimit, cpu_limit
from loadtest.checks.bench.viewers.nodes import PROTECTED, node_server, paced_origin, signing
from loadtest.checks.bench.viewers.players import Players, Results
from loadtest.simulations.match.capacity import USABLE_SHARE

_CORES = 0.5
_SETTINGS = PROTECTED | {"node.workers": "1"}
_RUSH_S = 15
_ANSWER_S = 2
_RECOVERY_S = 5
_SAMPLE_S = 2 * SEGMENT_S  # for response times
_LATER_VIEWERS = 10
_QUICK_S = 0.05  # half the period of a CPU limit, which can delay any response


@dataclass(frozen=True, slots=True)
class _Rush:
    url: Callable[[], str]  # for each next viewer
    running: int
    newcomers: int
    tracks: str = "va"


def sessions() -> Iterator[Row]:
    """A node has a quarter of its viewers. Signed sessions arrive three times as fast as it can begin them."""
    running = _capacity("serve.viewers.live.all.time") // 4
    rate = 3 * _capacity("serve.viewers.sessions.signed.time")
    with (
        cpu_limit() as limit,
        paced_origin(64) as origin,
        signing() as (keys, signed_url),
        node_server(origin, _SETTINGS | keys) as server,
    ):
        figures = uvloop.run(
            _run(server, limit, _Rush(lambda: signed_url(server.url), running, rate * _RUSH_S))
        )
    subject = f"{_CORES} cores, {running} viewers, and {rate} new signed sessions a second for {_RUSH_S} s"
    yield from rows_about(subject, "serve.kickoff.sessions", *figures)


def channels() -> Iterator[Row]:
    """A node has half of the renditions that it can take. Newcomers ask for more, up to twice what it can take."""
    capacity = _capacity("serve.misses.live.time")
    watched = capacity // 2
    further = 2 * capacity - watched
    numbers = itertools.chain(
        rendition_numbers(watched),
        (watched + number for number in rendition_numbers(further)),
        (watched + further + number for number in rendition_numbers(_LATER_VIEWERS // VIEWERS_EACH)),
    )
    with (
        cpu_limit() as limit,
        paced_origin(RENDITION_KBPS) as origin,
        node_server(origin, _SETTINGS) as server,
    ):
        rush = _Rush(
            lambda: f"{server.url}/live/{next(numbers)}/main.m3u8",
            running=VIEWERS_EACH * watched,
            newcomers=VIEWERS_EACH * further,
            tracks="v",
        )
        figures = uvloop.run(_run(server, limit, rush))
    subject = f"{_CORES} cores, {watched} watched renditions, and newcomers for {further} more in {_RUSH_S} s"
    yield from rows_about(subject, "serve.kickoff.channels", *figures)


def judge(running: Results, newcomers: Results, later: Results) -> list[tuple[Any, ...]]:
    """Figures for `rows_about`, from the viewers who came before, during and after a rush, and have left."""
    unanswered = newcomers.arrivals - sum(wait_s <= _ANSWER_S for wait_s in newcomers.answers_s)
    return [
        ("running", "running viewers without a stall", running.smooth_percent, "%", 99, False),
        ("answer.late", f"newcomers without 200, redirect or 503 in {_ANSWER_S} s", unanswered, "viewers", 0),
        ("admitted", "newcomers who were admitted", newcomers.sessions, "viewers", 1, False),
        (
            "after.playing",
            f"new sessions that play {_RECOVERY_S} s afterwards",
            later.smooth_percent,
            "%",
            100,
            False,
        ),
    ]


def slowdown(before_s: Collection[float], after_s: Collection[float]) -> float:
    """The ratio of the means of two samples of response times. All means below 50 ms count as equal."""

    def mean_s(times_s: Collection[float]) -> float:
        return max(_QUICK_S, statistics.fmean(times_s)) if times_s else _SAMPLE_S

    return mean_s(after_s) / mean_s(before_s)


def _capacity(cost_id: str) -> int:
    """How many fill the node, by the stored cost of each."""
    return round(1e6 * USABLE_SHARE * _CORES / stored_values()[cost_id])


async def _run(server: Server, limit: CpuLimit, rush: _Rush) -> list[tuple[Any, ...]]:
    allow_open_files()
    processes = server.processes()
    running, newcomers, later = (Players(rush.url, tracks=rush.tracks) for _ in range(3))
    async with aclosing(running), aclosing(later):
        await running.add(rush.running, 3 * SEGMENT_S)
        await asyncio.sleep(SEGMENT_S)
        limit.apply(processes, _CORES)
        before_s = await _response_times_s(running)
        async with aclosing(newcomers):
            await newcomers.add(rush.newcomers, _RUSH_S)
            await asyncio.sleep(_ANSWER_S)
        await asyncio.sleep(_RECOVERY_S)
        after_s, _ = await asyncio.gather(_response_times_s(running), later.add(_LATER_VIEWERS, SEGMENT_S))
    text = f"mean response time {_RECOVERY_S} s afterwards over that before"
    return [
        *judge(running.results, newcomers.results, later.results),
        ("after.slowdown", text, slowdown(before_s, after_s), "times", 2),
    ]


async def _response_times_s(players: Players) -> list[float]:
    players.results.responses_s.clear()
    await asyncio.sleep(_SAMPLE_S)
    return list(players.results.responses_s)
