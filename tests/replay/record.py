"""Records what a running node decides about sessions, caps and levels, and all that these decisions depend on.

Call `install(FOLDER)` at the end of `edge/app.py` of commit 16b57d9a. Each node writes a file for `replay.py`.
The clocks stand still during a decision, and random numbers are seeded before it.
"""

import os
import pickle
import time
from contextlib import contextmanager
from functools import partial
from pathlib import Path

import results

from edge.app import Node
from edge.cache.live import LiveStreams
from edge.gossip import GossipNode
from edge.node.health import HealthMonitor
from edge.node.monsoon import MonsoonRunner
from edge.node.publishing import LoadPublisher
from edge.public.audience import Audience
from edge.public.gate import Question
from edge.public.redirects import Routes
from edge.public.server import PublicServer
from edge.public.sessions import Sessions


class Recorder:
    node = view = written_view = contents = None
    steps = 0

    @contextmanager
    def step(self, kind, **facts):
        if self.node is None or self.view is not None:
            yield {}
            return
        node, audience = self.node, self.node.serving.audience
        clocks = time.monotonic, time.time
        now, wall = time.monotonic(), time.time()
        time.monotonic, time.time = lambda: now, lambda: wall
        self.view, self.contents = node.gossip.view(), {}
        self.steps += 1
        node.serving.sessions._rng.seed(self.steps)
        step = facts | {
            "kind": kind,
            "number": self.steps,
            "now": now,
            "wall": wall,
            "viewers": node.traffic.viewer_count(now),
            "agreed": {tuple(place): tuple(cap) for place, cap in audience.quality.caps.agreed.items()},
            "zone_kbps": audience.quality.zone_kbps,
            "others_kbps": audience.others_cap_kbps,
            "reroutes": [reroute.body for reroute in node.serving.reroutes.values()],
            "contents": self.contents,
        }
        if self.view is not self.written_view:
            step["view"] = self.written_view = self.view
        try:
            yield step
        finally:
            time.monotonic, time.time = clocks
            self.view = None
            pickle.dump(step, self.file)
            self.file.flush()

    def request(self, request):
        head = request.method, request.raw_path, request.query, list(request.headers.items()), request.address
        fields = {name: getattr(request, name) for name in ("client", "scheme", "is_proxied", "shard", "relay")}
        is_watching = self.node.traffic.is_watching(request.viewer, time.monotonic())
        return {"head": head, "fields": fields, "is_watching": is_watching}

    def answered(self, step, found):
        step["result"] = results.of_answer(found)
        if found and found.lease and found.lease.counters:
            first, *others = found.lease.counters
            found.lease.counters = (partial(self.followed, step["number"], first, others), *[int] * len(others))
        return found

    def followed(self, number, first, others, followers):
        with self.step("followers", of=number, followers=followers):
            for counter in (first, *others):
                counter(followers)


def wrap(owner, name):
    def replace(wrapper):
        original = getattr(owner, name)
        setattr(owner, name, lambda self, *args, **named: wrapper(partial(original, self), self, *args, **named))

    return replace


def install(folder):
    recorder = Recorder()

    @wrap(Node, "__init__")
    def _(original, node, config, *args):
        original(config, *args)
        recorder.file = Path(folder, f"{config.node.name}-{os.getpid()}.trace").open("wb")
        pickle.dump({"config": config, "places": Path(config.routing.places_file).read_text()}, recorder.file)
        node.serving.routes.shards._clock = lambda: time.monotonic()
        recorder.node = node

    @wrap(GossipNode, "view")
    def _(original, _node):
        return recorder.view or original()

    @wrap(LiveStreams, "content")
    def _(original, _live, target):
        content = original(target)
        if recorder.view:
            recorder.contents[target] = content
        return content

    @wrap(Sessions, "admit")
    async def _(original, _sessions, request, start):
        with recorder.step("admit", request=recorder.request(request), start=start) as step:
            return recorder.answered(step, await original(request, start))

    @wrap(PublicServer, "ask")
    async def _(original, _server, request, questions):
        if Question.ENDPOINT in questions and not request.raw_path.startswith(("/v1/route", "/v1/steering")):
            return await original(request, questions)
        names = [question.name for question in questions]
        with recorder.step("ask", request=recorder.request(request), questions=names) as step:
            return recorder.answered(step, await original(request, questions))

    @wrap(Routes, "update")
    def _(original, _routes):
        with recorder.step("routes"):
            return original()

    @wrap(Audience, "on_strain")
    def _(original, audience, strain, viewers, renditions):
        arrivals = audience.session_queue._begun, audience.session_queue._turned_away
        with recorder.step("strain", strain=tuple(strain), renditions=renditions, arrivals=arrivals) as step:
            step["viewers"] = viewers
            original(strain, viewers, renditions)
            step["result"] = audience.session_rate.per_s, audience.session_rate.is_behind

    @wrap(LoadPublisher, "publish")
    def _(original, publisher):
        with recorder.step("publish") as step:
            now, front = time.monotonic(), publisher._front
            step["draining"] = publisher.draining or not publisher._has_started() or bool(front and front.trouble)
            step["lag_s"] = publisher._lag.lag_s
            step["is_failing"] = publisher._monsoon.outages.is_failing(now)
            step["rates"] = publisher._traffic._bits.rate(now), publisher._traffic._requests.rate(now)
            original()
            step["result"] = repr(publisher._audience.load)

    @wrap(MonsoonRunner, "update")
    def _(original, runner):
        with recorder.step("monsoon") as step:
            now = time.monotonic()
            original()
            step["lag_s"] = max(runner._lag.lag_s, runner._cache.lag_s)
            step["answered"] = runner._node.answered(now)
            step["growth"] = runner._scheduled_growth()
            step["failed_share"] = runner.outages.failed_share
            step["outages"] = [tuple(stream) for stream in runner.outages.streams]
            step["links"] = {
                service: (link.prefers_detour, link.is_short(now), list(link.withdrawn))
                for service, link in runner.links.states.items()
            }
            step["result"] = results.of_monsoon(runner.status()), runner.load_shedder.audience.zone_cap_kbps

    @wrap(HealthMonitor, "_capped")
    def _(original, monitor, survey):
        places = {(zone, isp, index): count for index, ((zone, isp, _), count) in enumerate(survey.viewers.items())}
        name_of = monitor._cache.streams.name_of
        names = {path: name_of(path) for path in (one.partition("?")[0] for one in monitor._audience.withdrawn)}
        with recorder.step("capped", places=places, names=names, watching=dict(monitor._census.own.watching)) as step:
            capped = original(survey)
            step["result"] = repr(capped)
            return capped
