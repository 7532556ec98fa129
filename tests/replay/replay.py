"""Replays traces of `record.py` or `invent.py` in a node that does not run, and compares its decisions.

python replay.py check TRACE...    with the results that were recorded
python replay.py write TRACE...    stores all results and counters beside each trace
python replay.py compare TRACE...  with what `write` has stored, perhaps in another version of the code
"""

import dataclasses
import logging
import pickle
import re
import sys
import tempfile
import time
from collections import Counter
from importlib.util import find_spec
from pathlib import Path
from types import SimpleNamespace

import msgspec
import results
from multidict import CIMultiDict

from edge.app import Node
from edge.cache.live import LiveStreams
from edge.cache.windows import Content
from edge.config import Source, load
from edge.gossip import GossipNode
from edge.gossip.trust.peer_monitor import PeerMonitor
from edge.model import ConfigError
from edge.public.gate import Question

if find_spec("edge.decide.overload"):
    import after as v
else:
    import before as v


class Unpickler(pickle.Unpickler):
    def find_class(self, module, name):
        return v.MOVED.get(name) or super().find_class(module, name)


def read(path):
    with Path(path).open("rb") as file:
        while file.peek(1):
            try:
                yield Unpickler(file).load()
            except pickle.UnpicklingError, EOFError:  # the node was killed while it wrote
                return


def local_config(head, folder):
    """The recorded settings that decide, with addresses and files of this process."""
    (folder / "places").write_text(head["places"])
    values = {f"{port}.bind": "127.0.0.1:0" for port in ("gossip", "public", "admin")}
    values |= {"node.name": "replay", "cache.origin": "http://127.0.0.1:1"}
    if services := head.get("services"):
        (folder / "services.toml").write_text(services)
        values["cache.services_file"] = str(folder / "services.toml")
    local, recorded = load(Source.flags(values)), head["config"]
    names = ("name", "zone", "region", "isp", "capacity")
    return dataclasses.replace(
        local,
        **{name: getattr(recorded, name) for name in ("admission", "monsoon", "quality", "steering")},
        node=dataclasses.replace(local.node, **{name: getattr(recorded.node, name) for name in names}),
        public=dataclasses.replace(local.public, zone_advertise=recorded.public.zone_advertise),
        routing=dataclasses.replace(recorded.routing, places_file=str(folder / "places")),
    )


class Replay:
    def __init__(self, head, first, folder):
        self.step, self.view, self.effects, self.leases = first, first["view"], [], {}
        time.monotonic, time.time = lambda: self.step["now"], lambda: self.step["wall"]
        GossipNode.view = lambda _: self.view
        GossipNode.answered = lambda *_: self.step.get("answered", 1.0)
        GossipNode.update_load = lambda _, load, now: setattr(self, "load", load)
        LiveStreams.content = lambda _, target: self.step["contents"].get(target, Content.LIVE)
        v.Traffic.viewer_count = lambda *_: self.step["viewers"]
        v.Traffic.is_watching = lambda *_: self.step["request"]["is_watching"]
        v.Traffic.add_viewer = lambda _, *args: self.effects.append(("viewer", args))
        v.Traffic.record_starts = lambda _, *args: self.effects.append(("start", args))
        v.Outages.update = ignore = lambda *_: None
        v.Outages.failed_share = property(lambda _: self.step.get("failed_share", 0.0), ignore)
        v.Outages.streams = property(lambda _: [v.Stream(*one) for one in self.step.get("outages", ())], ignore)
        v.Outages.is_failing = lambda *_: self.step["is_failing"]
        v.Schedule.growth_per_s = lambda _: self.step.get("growth", 0.0)
        PeerMonitor.on_redirect = lambda _, *args: self.effects.append(("redirect", args))
        Node._on_event = lambda _, event: self.effects.append(("event", event.kind, event.text))
        logging.Logger.warning = lambda _, text, *args: self.effects.append(("warning", text % args))
        self.node = Node(local_config(head, folder), None, time.time)
        self.node._transport.pump = self.node.events._flush = self.node.events.flush = ignore
        shards = self.node.serving.routes.shards
        shards._clock = shards.clock = time.monotonic
        shards._table_at = 0.0
        self.parts = v.Parts(self.node)
        self.effects.clear()

    def take(self, step):
        self.step, self.view = step, step.get("view", self.view)
        self.parts.rng.seed(step["number"])
        self.parts.set_caps(step["agreed"], step["zone_kbps"], step["others_kbps"])
        reroutes = [msgspec.json.decode(body, type=v.Reroute) for body in step["reroutes"]]
        self.node.serving.reroutes.clear()
        self.node.serving.reroutes.update({reroute.place: reroute for reroute in reroutes})
        self.node._lag.lag_s = step.get("lag_s", 0.0)
        if step["kind"] == "admit" and "result" not in step:  # one version refreshes the table also for running sessions
            self.node.serving.routes.router.table(step["now"])
        result = getattr(self, step["kind"])(step)
        effects, self.effects = Counter(map(repr, self.effects)), []
        return result, sorted(effects.items()), self.parts.counters()

    def request(self, step):
        method, path, query, headers, address = step["request"]["head"]
        parsed = self.parts.parser.parse_head(method, path, query, CIMultiDict(headers), address)
        return msgspec.structs.replace(parsed, address=address, received_at=step["now"], **step["request"]["fields"])

    def answered(self, step, call):
        try:
            call.send(None)
        except StopIteration as end:
            found = end.value
        self.leases[step["number"]] = found and found.lease
        return results.of_answer(found)

    def admit(self, step):
        request = self.request(step)
        self.effects.append(("cap", self.parts.cap_kbps(request)))
        return self.answered(step, self.parts.admit(request, step["start"]))

    def ask(self, step):
        questions = [Question[name] for name in step["questions"]]
        return self.answered(step, self.parts.server.ask(self.request(step), questions))

    def followers(self, step):
        for counter in getattr(self.leases.get(step["of"]), "counters", ()):
            counter(step["followers"])

    def routes(self, _step):
        self.node.serving.routes.update()

    def strain(self, step):
        return self.parts.on_strain(step)

    def publish(self, step):
        bits, requests = step["rates"]
        self.node.traffic._bits = SimpleNamespace(rate=lambda _: bits)
        self.node.traffic._requests = SimpleNamespace(rate=lambda _: requests)
        self.parts.publish(step["draining"])
        self.effects.append(("room", self.parts.room()))
        return repr(self.load)

    def monsoon(self, step):
        links = type(self.node.cache.remedies.links)
        links.states = {
            service: SimpleNamespace(
                update=lambda *_: None, prefers_detour=detour, is_short=lambda _, short=short: short, withdrawn=names
            )
            for service, (detour, short, names) in step["links"].items()
        }
        links.set_enabled = lambda _, enabled: self.effects.append(("links", enabled))
        if "override" in step:
            try:
                self.node.monsoon.order_override(step["override"])
            except ConfigError as error:
                self.effects.append(("refused", str(error)))
        self.node.monsoon.update()
        policies = [dataclasses.asdict(policy) for policy in self.node.cache.remedies.policies]
        self.effects.append(("remedies", policies, self.node.gossip.backup.wide, sorted(self.parts.withdrawn())))
        self.effects.append(("gate", self.parts.server.snapshot()))
        return results.of_monsoon(self.node.monsoon.status()), self.parts.zone_cap_kbps()

    def capped(self, step):
        self.node.cache.streams.name_of = lambda path: step["names"].get(path, path)
        monitor = self.parts.health
        monitor._census = monitor.census = SimpleNamespace(own=SimpleNamespace(watching=step["watching"]))
        return repr(monitor._capped(SimpleNamespace(viewers=step["places"])))


def plain(result):
    """A member of a `StrEnum` is the same in JSON as its value."""
    return re.sub(r"<Kind\.\w+: (\\?'\w+\\?')>", r"\1", repr(result))


def main(mode, *paths):
    counts, wrong = Counter(), Counter()
    for path in paths:
        head, *steps = read(path)
        with tempfile.TemporaryDirectory() as folder:
            outcomes = list(map(Replay(head, steps[0], Path(folder)).take, steps))
        stored = Path(path).with_suffix(".results")
        if mode == "write":
            stored.write_bytes(pickle.dumps(outcomes))
        expected = [step.get("result") for step in steps] if mode == "check" else pickle.loads(stored.read_bytes())
        got = [outcome[0] for outcome in outcomes] if mode == "check" else outcomes
        differs = [index for index in range(len(steps)) if plain(got[index]) != plain(expected[index])]
        counts.update(step["kind"] for step in steps)
        wrong.update(steps[index]["kind"] for index in differs)
        if differs and wrong.total() == len(differs):
            first = differs[0]
            shown = {name: value for name, value in steps[first].items() if name not in ("view", "contents")}
            print(path, shown, "expected:", expected[first], "got:", got[first], sep="\n")
    print(f"{len(paths)} traces: {dict(counts)}; different: {dict(wrong) or 'none'}")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
