"""Parts of a node without peers and viewers, for tests of the admin port and of `edge.node`."""

import random
import tempfile
import time

from edge.admin.app import AdminSources
from edge.admin.auth import Authorizer
from edge.admin.schedule import ScheduleApi
from edge.cache.cache import EdgeCache
from edge.cache.fills.service_upstreams import ServiceUpstreams
from edge.cache.fills.upstream import Upstream
from edge.cache.settings import CacheSettings
from edge.config import AdminConfig, Config, MonsoonConfig, NodeConfig, OriginConfig, ScheduleConfig
from edge.decide.degradation import DegradationPolicy
from edge.decide.popularity import Popularity
from edge.net.bulk import BulkHandler
from edge.node.cdns import Cdns
from edge.node.events import DurableEvents
from edge.node.keyring import KeyringManager
from edge.node.lag import LagMeter
from edge.node.monsoon import MonsoonRunner
from edge.node.origins import OriginMonitor
from edge.node.prewarm import Prewarmer
from edge.node.registry import Registry
from edge.node.schedule import Schedule
from edge.node.services import Services
from edge.public.load_shedding import LoadShedder
from edge.public.peers import FillSources
from edge.public.redirects import Routes
from edge.state.traffic import Traffic
from gossip.test_node import Bench


def authorizer(token="", **settings):
    """With a token, or without any."""
    with tempfile.NamedTemporaryFile("w", suffix=".token") as file:
        file.write(token)
        file.flush()
        return Authorizer(AdminConfig(token_file=file.name if token else "", **settings))


def durable_events(bench=None):
    """Of a node with a cache of its own."""
    return durable_events_of((bench or Bench()).node)


def durable_events_of(node):
    """The same for a given node."""
    return DurableEvents(node, _cache(), time.monotonic, lambda: None)


def monsoon_runner(bench, events, emitted=None, kubernetes=None):
    """`emitted` collects its events."""
    cache = _cache()
    return MonsoonRunner(
        MonsoonConfig(),
        node=bench.node,
        cache=cache,
        load_shedder=LoadShedder("pune", 100, cache, Traffic()),
        fill_sources=FillSources(bench.node.view),
        lag=LagMeter(),
        events=events,
        on_event=([] if emitted is None else emitted).append,
        kubernetes=kubernetes,
    )


def prewarmer(bench, events):
    cache = _cache()
    return Prewarmer(
        Config(node=NodeConfig(name="pune")),
        view=bench.node.view,
        popularity=Popularity(bench.node.view),
        cache=cache,
        backend=cache,
        fill_sources=FillSources(bench.node.view),
        traffic=Traffic(),
        policy=DegradationPolicy,
        events=events,
    )


def schedule_api(bench, events, emitted=None, **settings):
    """`emitted` collects its events."""
    schedule = Schedule(
        ScheduleConfig(**settings),
        view=bench.node.view,
        events=events,
        wall=time.time,
        speed_up_gossip=lambda: bench.node.hasten(1.0),
        on_event=([] if emitted is None else emitted).append,
    )
    return ScheduleApi(schedule, events, bench.node.view)


def keyring_manager(bench, events):
    return KeyringManager(bench.node, Config(node=NodeConfig(name="pune")), events, lambda _: None)


def admin_sources(bench, events, **parts):
    """For an `AdminApi`; `parts` replace the defaults."""
    defaults = {
        "view": dict,
        "metrics": lambda: b"",
        "not_ready": lambda: "",
        "events": events,
        "sync": BulkHandler(bench.node, time.monotonic).handle,
        "monsoon": monsoon_runner(bench, events),
        "prewarm": prewarmer(bench, events),
        "routes": Routes(bench.node.view),
        "schedule": schedule_api(bench, events),
        "keys": keyring_manager(bench, events),
        "registry": _registry(bench, events),
    }
    return AdminSources(**defaults | parts)


def _registry(bench, events):
    upstreams = ServiceUpstreams("pune", CacheSettings(origin="http://127.0.0.1:1"), random.Random(1))
    monitor = OriginMonitor(upstreams, OriginConfig(), lambda _: None)
    return Registry(bench.node, events, Services(), monitor, Cdns(lambda _: None))


def _cache():
    settings = CacheSettings(origin="http://127.0.0.1:1")
    return EdgeCache("pune", settings, Upstream("pune", settings, random.Random(1)), time.monotonic)
