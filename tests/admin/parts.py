"""Parts of a node without peers and viewers, for tests of the admin port and of `edge.node`."""

import random
import tempfile
import time
from functools import partial

from cache.fake_origin import create_cache
from edge.admin.app import AdminSources
from edge.admin.auth import AdminAuthorizer
from edge.admin.play import PlayRelay
from edge.admin.revocations import RevocationsApi
from edge.admin.schedule import ScheduleApi
from edge.admin.signing_keys import SigningKeysApi
from edge.cache.counters import CacheCounters
from edge.cache.settings import CacheSettings
from edge.config import (
    AdminConfig,
    Config,
    DnsConfig,
    MonsoonConfig,
    NodeConfig,
    OriginConfig,
    RoutingConfig,
    ScheduleConfig,
)
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.decide.routing.zone_choice import ZoneChoice
from edge.dns.explain import explain
from edge.http.copied_urls import target_inside
from edge.http.services import ServiceIndex
from edge.http_client import ClientTls
from edge.net.bulk import BulkHandler
from edge.net.lag import LagMeter
from edge.node.cdns import Cdns
from edge.node.member_queries import MemberQueries
from edge.node.orders.cdn_purges import CdnPurges
from edge.node.orders.events import DurableEvents
from edge.node.orders.keyring import KeyringManager
from edge.node.orders.purges import PurgeRunner
from edge.node.orders.revocations import Revoker
from edge.node.orders.schedule import Schedule
from edge.node.orders.signing_keys import NodeKeys
from edge.node.orders.store import NOTHING, OrderStore
from edge.node.origins.health import OriginMonitor
from edge.node.origins.prewarm import Prewarmer
from edge.node.origins.registry import OriginRegistry
from edge.node.origins.streams import StreamMonitor
from edge.node.overload.monsoon import MonsoonRunner
from edge.node.readiness import ReadinessCheck
from edge.node.routing.cdn_registry import CdnRegistry
from edge.node.services import Services
from edge.node.survey import ClusterSurvey
from edge.node.viewers.shared_tokens import SharedTokens
from edge.public.origins.peers import PeerAuth
from edge.public.overload.protection import Overload
from edge.public.routing.redirects import Routes
from edge.public.viewers.geo import Locator
from edge.report.draft import Draft
from edge.report.records import Span
from edge.state.orders.revocations import Revocations
from edge.state.overload.traffic import Traffic
from gossip.bench import Bench


def authorizer(token="", **settings):
    """With a token, or without any."""
    with tempfile.NamedTemporaryFile("w", suffix=".token") as file:
        file.write(token)
        file.flush()
        return AdminAuthorizer(AdminConfig(token_file=file.name if token else "", **settings))


def durable_events(bench=None):
    """Of a node with a cache of its own."""
    return durable_events_of((bench or Bench()).node)


def durable_events_of(node):
    """The same for a given node."""
    store = OrderStore(Config(node=NodeConfig(name="pune")), node, Revocations(), lambda _: None)
    purges = PurgeRunner(node, _cache(), store, lambda: None, lambda origin: events.count(origin))  # noqa: PLW0108
    purges.start(NOTHING, has_objects=False, expects_others=False)
    events = DurableEvents(
        node,
        purges,
        CdnPurges(node, Cdns(lambda _: None), lambda: None),
        store,
        lambda: None,
        target_of=partial(target_inside, ServiceIndex()),
    )
    return events


def monsoon_runner(bench, events, emitted=None, kubernetes=None):
    """`emitted` collects its events."""
    cache = _cache()
    return MonsoonRunner(
        MonsoonConfig(),
        node=bench.node,
        cache=cache,
        overload=_overload(cache),
        scheduled_growth=lambda: 0.0,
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
        cache=cache,
        backend=cache,
        overload=_overload(cache),
        schedule=schedule(bench, events),
        events=events,
        queries=_queries(bench),
    )


def schedule(bench, events, configured=(), emitted=None, **settings):
    """`emitted` collects its events."""
    return Schedule(
        ScheduleConfig(**settings),
        configured,
        view=bench.node.view,
        events=events,
        wall=time.time,
        speed_up_gossip=lambda: bench.node.hasten(1.0),
        on_event=([] if emitted is None else emitted).append,
    )


def schedule_api(bench, events, emitted=None, **settings):
    return ScheduleApi(schedule(bench, events, (), emitted, **settings), events, bench.node.view)


def keyring_manager(bench, events):
    return KeyringManager(bench.node, Config(node=NodeConfig(name="pune")), events, lambda _: None)


async def _no_keys():
    return NodeKeys()


async def _empty_survey():
    return ClusterSurvey({})


async def _empty_report(*_):
    return Draft(Span(0, 10), 10, [], str).finish("edge", "")


def admin_sources(bench, events, **parts):
    """For an `AdminApi`; `parts` replace the defaults."""
    origins = _cache().origins
    monitor = OriginMonitor(origins, OriginConfig(), lambda _: None, CacheCounters(), "")
    streams = StreamMonitor(_cache(), bench.node, events, 1024, lambda _: None)
    defaults = {
        "view": dict,
        "metrics": lambda: b"",
        "not_ready": lambda: "",
        "readiness": ReadinessCheck(bench.node, _queries(bench), str, had_peers=False).check,
        "survey": _empty_survey,
        "not_joined": str,
        "events": events,
        "sync": BulkHandler(bench.node, time.monotonic).handle,
        "monsoon": monsoon_runner(bench, events),
        "prewarm": prewarmer(bench, events),
        "routes": Routes(
            bench.node.view,
            RoutingConfig(),
            ServiceIndex(),
            random.Random(1),
            locator=Locator(RoutingConfig()),
        ),
        "schedule": schedule_api(bench, events),
        "keys": keyring_manager(bench, events),
        "signing_keys": SigningKeysApi(bench.node.view, _queries(bench), _no_keys, events),
        "origins": OriginRegistry(events, Services(), origins.configured, monitor.status, streams=streams),
        "check_streams": streams.check,
        "cdns": CdnRegistry(events, Cdns(lambda _: None), lambda: Protection(ServiceTable())),
        "revocations": _revocations_api(bench, events),
        "dns": lambda address: explain(DnsConfig(), ZoneChoice(()), Locator(RoutingConfig()), {}, address),
        "report": _empty_report,
        "play": PlayRelay("http://127.0.0.1:1", "pune", "secret"),
    }
    return AdminSources(**defaults | parts)


def _queries(bench):
    view = bench.node.view
    return MemberQueries(view, PeerAuth("pune", "edge", bench.node.keys, view), ClientTls())


def _revocations_api(bench, events):
    async def no_viewers(_):
        return {}

    view, table = bench.node.view, events.store.revocations
    queries = _queries(bench)
    return RevocationsApi(
        Revoker(table, events, queries, ServiceTable), SharedTokens(view, queries, no_viewers, table)
    )


def _overload(cache):
    return Overload(Config(node=NodeConfig(name="pune")), Traffic(), cache.live)


def _cache():
    return create_cache(CacheSettings(origin="http://127.0.0.1:1"))
