"""A drive from beginning to end: nodes, faults, workers, and the report."""

import asyncio
import secrets
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

import aiohttp

from edge.model import ConfigError
from edge.player.access import Access, without_secrets
from loadtest.load.drive import report
from loadtest.load.drive.arrivals import Demand, create_demand, places_of
from loadtest.load.drive.coordination import Coordinated, Start
from loadtest.load.drive.counters import SecondCounts
from loadtest.load.drive.faults import FaultInjector, kind_of, skipped_faults
from loadtest.load.drive.node_metrics import OriginCount
from loadtest.load.drive.series import Second, SecondsLog
from loadtest.load.drive.worker import WorkerSettings
from loadtest.load.drive.worker_pool import WorkerPool
from loadtest.load.nodes.cdn import measure_mbps, run_mock_cdn
from loadtest.load.nodes.client import wait_until_joined, wait_until_served
from loadtest.load.nodes.cluster import (
    DRAIN_MAX_S,
    DRAIN_S,
    SPARE_CAPACITY,
    LoopbackCluster,
    run_cluster,
    run_origin,
)
from loadtest.load.scenario.audience import cities_of
from loadtest.load.scenario.faults import RollingUpdate
from loadtest.load.scenario.schema import Scenario

DEFAULT_PATH = "/live/main.m3u8"
_START_IN_S = 0.5
_CDN_SESSION_MAX_S = 86_400  # the sessions of a curve have no end
OnSecond = Callable[[int, Second], bool | None]  # gets the seconds so far and the last; True ends the run


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """The settings of a drive."""

    scenario: Scenario
    nodes: int = 0  # to start on this machine
    backend: str = "embedded"
    urls: tuple[str, ...] = ()  # entry points of a running cluster
    backups: tuple[str, ...] = ()  # for viewers at whom all of these have failed
    path: str = DEFAULT_PATH  # follows each of these URLs
    access: Access = field(default_factory=Access)
    cities: tuple[tuple[str, float], ...] = ()  # and their shares, for {city}; local nodes have their own
    admin_urls: tuple[str, ...] = ()  # of the nodes of a running cluster, which count requests to the origin
    expect: tuple[dict[str, Any], ...] = ()  # from `scenario_expectations`
    viewers: int = 500  # at the peak, of all machines
    speed: float = 1.0
    max_rate: int = 5000  # requests a second of this machine
    workers: int = 2
    index: int = 0  # number of this machine
    of: int = 1  # machines
    seed: int = 1
    media3: float = 0.0  # share of the viewers with its rules; the others have those of hls.js
    source_network: str = ""  # of this machine, in which each session gets an address; empty: all share one
    route: bool = True
    capacity: float = SPARE_CAPACITY  # of the started nodes together, as a multiple of `viewers`
    cdn_mbps: int = 0  # bound of an overflow CDN for which another node stands; 0: there is none

    @property
    def seconds(self) -> float:
        """Length of the run."""
        return self.scenario.for_s / self.speed

    @property
    def places(self) -> range:
        """Places of the audience that this machine has."""
        return places_of(self.viewers, self.index, self.of)


async def drive(
    setting: Setting, on_second: OnSecond, coordinated: Coordinated | None = None
) -> dict[str, Any]:
    """Run a drive, alone or together with other machines; its report.

    Raises ConfigError if the nodes cannot be started or do not join.
    """
    with ExitStack() as stack:
        if not setting.nodes:
            return await _drive(setting, None, on_second, coordinated)
        drains = [one.drain_s for one in setting.scenario.fault if isinstance(one, RollingUpdate)]
        drain_s = min(max(drains, default=DRAIN_S), DRAIN_MAX_S)
        settings = {"cache.backend": setting.backend, "node.drain_s": f"{drain_s:g}"}
        origin = stack.enter_context(run_origin())
        cdn = None
        if setting.cdn_mbps:
            session_s = min(setting.scenario.audience.session_s / setting.speed, _CDN_SESSION_MAX_S)
            cdn = stack.enter_context(run_mock_cdn(origin.url, setting.backend, setting.cdn_mbps, session_s))
            settings["cache.services_file"] = str(cdn.services_file)
        capacity = setting.capacity * setting.viewers
        cities = cities_of(setting.scenario.audience)
        cluster = stack.enter_context(run_cluster(setting.nodes, capacity, settings, origin, cities))
        if cdn is None:
            return await _drive(setting, cluster, on_second, coordinated)
        measured = [0.0]
        measuring = asyncio.create_task(measure_mbps(cdn.node, measured))
        try:
            result = await _drive(setting, cluster, on_second, coordinated)
        finally:
            measuring.cancel()
        return report.complete(result | {"cdn": {"max_mbps": setting.cdn_mbps, "peak_mbps": max(measured)}})


async def _drive(
    setting: Setting,
    cluster: LoopbackCluster | None,
    on_second: OnSecond,
    coordinated: Coordinated | None,
) -> dict[str, Any]:
    demand = create_demand(setting.scenario, setting.viewers, setting.speed)
    setting = replace(setting, access=replace(setting.access, run=secrets.token_hex(4)))
    seconds = SecondsLog(setting.workers)

    def on_counts(counts: SecondCounts) -> None:
        if seconds.add(counts) and on_second(counts.second + 1, seconds.complete[-1]):
            pool.finish()

    workers = [_worker_settings(setting, demand, cluster, number) for number in range(setting.workers)]
    pool = WorkerPool(workers, on_counts)
    skipped = skipped_faults(setting.scenario.fault, cluster)
    injector = FaultInjector(cluster, setting.speed) if cluster else None
    injecting: asyncio.Task[None] | None = None
    origin = OriginCount([one.admin_url for one in cluster.nodes] if cluster else setting.admin_urls)
    try:
        if cluster:
            await _wait_for_cluster(cluster, setting.path)  # while the workers start
        await pool.wait_until_ready()
        start = Start(_START_IN_S, time.time() + _START_IN_S)
        if coordinated:
            start = await coordinated.begin()
        begin = time.monotonic() + start.in_s
        pool.start(start.in_s)
        if injector:
            faults = [one for index, one in enumerate(setting.scenario.fault) if index not in skipped]
            injecting = asyncio.create_task(injector.run(faults, begin))
        async with origin:
            results = await pool.results()
    finally:
        pool.stop()
        if injecting:
            injecting.cancel()
            await asyncio.wait([injecting])
    if injecting and not injecting.cancelled():
        injecting.result()  # raises an error in the injector
    share = len(setting.places) / setting.viewers
    wanted = [demand.at(second + 1) * share for second in range(len(seconds.complete))]
    sums = report.add_results(results, injector.caused if injector else ())
    sums |= {"began_s": start.began_s, "series": seconds.series(wanted), "origin_requests": origin.requests}
    sums["seconds"] = min(setting.seconds, len(seconds.complete))
    return report.complete(_describe(setting, cluster, injector, skipped) | sums)


async def _wait_for_cluster(cluster: LoopbackCluster, path: str) -> None:
    """Wait until all nodes know each other, and serve the stream."""
    try:
        await wait_until_joined(cluster.nodes)
        for one in cluster.nodes:
            await asyncio.to_thread(wait_until_served, one.public_url + path)
    except (TimeoutError, aiohttp.ClientError) as error:
        raise ConfigError(
            "--local", str(error), "start fewer nodes, or use a machine with more cores"
        ) from None


def _worker_settings(
    setting: Setting, demand: Demand, cluster: LoopbackCluster | None, number: int
) -> WorkerSettings:
    entries = [one.public_url for one in cluster.nodes] if cluster else setting.urls
    return WorkerSettings(
        demand=demand,
        places=setting.places[number :: setting.workers],
        seed=setting.seed,
        urls=tuple(url + setting.path for url in entries),
        backups=tuple(url + setting.path for url in setting.backups),
        access=setting.access,
        zones=cluster.zones if cluster else setting.cities,
        rung_shares=tuple(one.share for one in setting.scenario.audience.rung),
        networks=setting.scenario.audience.network,
        route=setting.route,
        media3=setting.media3,
        source_network=setting.source_network,
        rate=max(1, setting.max_rate // setting.workers),
    )


def _describe(
    setting: Setting, cluster: LoopbackCluster | None, injector: FaultInjector | None, skipped: dict[int, str]
) -> dict[str, Any]:
    """The settings and the faults, as the report has them."""
    scenario = setting.scenario
    faults = [
        {
            "kind": one.kind,
            "what": one.what,
            "at_s": round(one.at_s, 3),
            "end_s": round(min(one.end_s, setting.seconds), 3),
            "failed": one.failed,
        }
        for one in (injector.caused if injector else ())
    ]
    left_out = [
        {
            "kind": kind_of(scenario.fault[index]),
            "at_s": scenario.fault[index].at_s / setting.speed,
            "why": reason,
        }
        for index, reason in skipped.items()
    ]
    return {
        "kind": "drive",
        "scenario": scenario.name,
        "title": scenario.title,
        "made": datetime.now(UTC).date().isoformat(),
        "seed": setting.seed,
        "media3": setting.media3,
        "viewers": setting.viewers,
        "asked": len(setting.places),
        "indices": [setting.index],
        "of": setting.of,
        "workers": setting.workers,
        "max_rate": setting.max_rate,
        "target": {
            "local": setting.nodes,
            "backend": setting.backend if cluster else None,
            "urls": [without_secrets(url) for url in setting.urls],
            "path": without_secrets(setting.path),
            "nodes": {one.name: one.public_url for one in cluster.nodes} if cluster else {},
        },
        "expect": list(setting.expect),
        "speed": setting.speed,
        "faults": faults,
        "left_out": left_out,
    }
