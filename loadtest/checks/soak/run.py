"""A soak from beginning to end."""

import asyncio
import base64
import random
import secrets
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from edge.demo.audience import run_viewers
from edge.demo.viewers import ViewerSettings, ViewerTotals
from edge.model import ConfigError
from edge.wire.keys import KEY_BYTES
from loadtest.checks.soak.disturbances import Disturbances
from loadtest.checks.soak.sampler import SAMPLES_FILE, Sampler
from loadtest.checks.soak.verdict import RISE_BYTES_MAX, RISE_FILES_MAX, RISE_SHARE_MAX, judge, warm_up_s
from loadtest.load.nodes.client import http_client, wait_until_joined
from loadtest.load.nodes.cluster import SPARE_CAPACITY, LoopbackCluster, run_cluster

_CACHE_SETTINGS = {  # small, so that both tiers are full within the warm-up
    "cache.memory_bytes": str(4 << 20),
    "cache.disk_path": "{folder}/cache",
    "cache.disk_max_bytes": str(8 << 20),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """The settings of a soak."""

    length_s: float
    folder: Path  # of the results
    nodes: int = 6
    viewers: int = 24
    every_s: float = 10.0  # between samples
    key: bool = True  # whether gossip is encrypted
    seed: int = 1


OnSample = Callable[[float, Sampler], None]


async def soak(setting: Setting, stop: asyncio.Event, on_sample: OnSample) -> dict[str, Any]:
    """Run until the time is over, or until `stop`; the report.

    Raises ConfigError if the nodes cannot be started or do not join.
    """
    setting.folder.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        settings = dict(_CACHE_SETTINGS)
        if setting.key:
            keys = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="soak-"))) / "keys"
            keys.touch(mode=0o600)
            keys.write_text(base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode() + "\n")
            settings["gossip.keys_file"] = str(keys)
        capacity = SPARE_CAPACITY * setting.viewers
        cluster = stack.enter_context(run_cluster(setting.nodes, capacity, settings))
        try:
            await wait_until_joined(cluster.nodes)
        except TimeoutError as error:
            raise ConfigError("--nodes", str(error), "use fewer, or a machine with more cores") from None
        return await _observe(setting, cluster, stop, on_sample)


async def _observe(
    setting: Setting, cluster: LoopbackCluster, stop: asyncio.Event, on_sample: OnSample
) -> dict[str, Any]:
    viewer_settings = ViewerSettings(
        nodes=tuple((one.zone, one.public_url) for one in cluster.nodes),
        viewers=setting.viewers,
        seed=setting.seed,
        shares=dict(cluster.zones),
    )
    end = asyncio.Event()
    async with http_client() as session:
        disturbances = Disturbances(cluster, session, random.Random(setting.seed))
        sampler = Sampler(setting.folder / SAMPLES_FILE)

        async def take_sample(at_s: float) -> None:
            await sampler.sample(cluster, session)
            on_sample(at_s, sampler)

        viewers = asyncio.create_task(run_viewers(viewer_settings, end, lambda _line: None))
        disturbing = asyncio.create_task(disturbances.run(setting.length_s, warm_up_s(setting.length_s)))
        try:
            seconds = await _sample_until(setting, stop, take_sample)
        finally:
            end.set()
            disturbing.cancel()
            outcome, counts = await asyncio.gather(disturbing, viewers, return_exceptions=True)
    if isinstance(outcome, Exception):  # a bug in `Disturbances`
        raise outcome
    if isinstance(counts, BaseException):
        raise counts
    running = [one.name for one in cluster.nodes if one.process.running or one is disturbances.victim]
    died = sorted(one.name for one in cluster.nodes if one.name not in running)
    return _report(setting, seconds, counts, (disturbances, sampler, died))


async def _sample_until(
    setting: Setting, stop: asyncio.Event, take_sample: Callable[[float], Awaitable[None]]
) -> float:
    """Take samples until the end; how long it took, seconds."""
    start = time.monotonic()
    while (at_s := time.monotonic() - start) < setting.length_s and not stop.is_set():
        await take_sample(at_s)
        due = min((at_s // setting.every_s + 1) * setting.every_s, setting.length_s)
        try:
            await asyncio.wait_for(stop.wait(), max(0.01, start + due - time.monotonic()))
        except TimeoutError:
            continue
    return time.monotonic() - start


def _report(
    setting: Setting, seconds: float, counts: ViewerTotals, observed: tuple[Disturbances, Sampler, list[str]]
) -> dict[str, Any]:
    disturbances, sampler, died = observed
    verdicts = judge(sampler.samples, seconds)
    return {
        "kind": "soak",
        "seconds": round(seconds, 1),
        "seed": setting.seed,
        "nodes": setting.nodes,
        "key": setting.key,
        "warm_up_s": warm_up_s(seconds),
        "bound": {"share_h": RISE_SHARE_MAX, "bytes_h": RISE_BYTES_MAX, "files_h": RISE_FILES_MAX},
        "samples": len(sampler.samples),
        "silent": sampler.unanswered,
        "viewers": counts,
        "done": dict(sorted(disturbances.done.items())),
        "refused": dict(sorted(disturbances.refused.items())),
        "died": died,
        "verdicts": [one.to_json() for one in verdicts],
        "holds": not died and counts.segments > 0 and all(one.flat for one in verdicts),
    }
