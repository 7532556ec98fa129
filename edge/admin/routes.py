"""The routes of the admin port: required role, request and response. The OpenAPI document is built from this table.

A route that is missing here requires the highest role, and a test fails until it is added.
"""

from dataclasses import dataclass
from functools import partial
from typing import Annotated, Any, NamedTuple

from msgspec import Meta, Struct

from edge.admin import requests, responses
from edge.admin.report import TIME_MAX_S
from edge.admin.signing_keys import KeyList
from edge.admin.tokens import Role
from edge.decide.origins.stream_checks import CHECKS_PATH, StreamChecks
from edge.dns.explain import DnsExplanation
from edge.gossip.bulk import PATH as SYNC
from edge.node.orders.key_handover import HANDOVER_PATH
from edge.node.readiness import Readiness
from edge.node.survey import SURVEY_PATH, ClusterSurvey
from edge.node.viewers.shared_tokens import ADDRESSES_ASKED_MAX, MANY_ADDRESSES
from edge.report import schema as report

JSON = "application/json"
TEXT = "text/plain"
STREAM = "text/event-stream"
BINARY = "application/octet-stream"
PAGE = "text/html"
MEDIA = "*/*"

Name = Annotated[str, Meta(max_length=63)]
Time = Annotated[float, Meta(ge=0, le=TIME_MAX_S)]


class Param(NamedTuple):
    """A query parameter."""

    name: str
    description: str
    type: Any = str
    required: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Rule:
    """One route."""

    summary: str
    role: Role | None = Role.READ  # None: no authentication
    status: int = 200  # of a successful response
    content_type: str = JSON
    response: Any = None
    request: type[Struct] | None = None
    params: tuple[Param, ...] = ()
    errors: tuple[int, ...] = ()  # in addition to those of all similar routes
    audited: tuple[str, ...] = ()  # fields of the request that are recorded in the audit log; never secrets


_ROUTE_PARAMS = (
    Param(
        "path",
        "Path of the playlist to be played.",
        Annotated[str, Meta(max_length=2048, pattern="^/")],
        True,
    ),
    Param("zone", "The viewer's zone.", Name),
    Param("region", "The viewer's region.", Name),
    Param("isp", "The viewer's ISP.", Name),
    Param("node", "The node that currently serves the viewer.", Name),
    Param("address", "The viewer's IP address, used to look up the zone."),
)
_MAJORITY = Param("majority", "If present, refuse on the minority side of a partition.")
_EVENT_ERRORS = (409, 503)
# The rule of a route that creates a durable event. It needs the highest role, unless it names another.
_order = partial(Rule, role=Role.OPERATE, status=202, response=responses.Event, errors=_EVENT_ERRORS)

RULES: dict[tuple[str, str], Rule] = {
    ("GET", "/"): Rule(summary="The live page.", role=None, content_type=PAGE),
    ("GET", "/page"): Rule(summary="Files of the live page.", role=None, content_type=PAGE),
    ("GET", "/runbooks/{name}"): Rule(summary="The runbook of an alert.", role=None, content_type=PAGE),
    ("GET", "/healthz"): Rule(summary="Liveness probe.", role=None, content_type=TEXT),
    ("GET", "/readyz"): Rule(
        summary="Readiness probe: 503 while the node should get no viewers.",
        role=None,
        content_type=TEXT,
        errors=(503,),
    ),
    ("GET", "/metrics"): Rule(
        summary="Metrics in the Prometheus format. They name streams only for a token.",
        role=None,
        content_type=TEXT,
    ),
    ("GET", SYNC): Rule(
        summary="Sync between nodes; the request must be encrypted with a gossip key.",
        role=None,
        content_type=BINARY,
        errors=(401, 421, 503),
    ),
    ("GET", "/v1/openapi.json"): Rule(summary="This document.", role=None, response=responses.Object),
    ("GET", "/v1/members"): Rule(summary="Members of the cluster.", response=responses.Members),
    ("GET", "/v1/readiness"): Rule(
        summary="What is missing before the next node may restart. Asks other members.", response=Readiness
    ),
    ("GET", SURVEY_PATH): Rule(
        summary="What each member says about itself, for `edge doctor`. Takes seconds.",
        response=ClusterSurvey,
    ),
    ("GET", "/v1/view"): Rule(
        summary="Everything that this node knows about the cluster.", response=responses.View
    ),
    ("GET", "/v1/stream"): Rule(
        summary="The view as server-sent events, twice a second.", content_type=STREAM, errors=(503,)
    ),
    ("GET", "/v1/events"): Rule(
        summary="Durable events, the latest purges, and what this node observed.",
        response=responses.Events,
        params=(Param("purge_id", "Only the purges with this id."),),
    ),
    ("GET", "/v1/events/stream"): Rule(
        summary="The same as server-sent events.", content_type=STREAM, errors=(503,)
    ),
    ("POST", "/v1/events"): _order(
        summary="Send a key and a body to every node.",
        request=requests.CustomEventRequest,
        audited=("key", "ttl_s"),
    ),
    ("POST", "/v1/purge"): _order(
        summary="Purge objects from every cache by URL, prefix or tag.",
        role=Role.PURGE,
        request=requests.PurgeRequest,
        audited=("url", "prefix", "tag", "urls", "prefixes", "tags", "soft", "ttl_s"),
    ),
    ("GET", "/v1/revocations"): Rule(
        summary="The latest revocations of tokens and subscribers.",
        response=responses.Revocations,
        params=(Param("id", "Only the revocation of this id."),),
    ),
    ("POST", "/v1/revocations"): _order(
        summary="Make every node refuse tokens, or all tokens of subscribers.",
        role=Role.PURGE,
        request=requests.RevocationRequest,
        audited=("subscribers", "ttl_s", "undo"),
    ),
    ("GET", "/v1/shared-tokens"): Rule(
        summary="Tokens that were used from many addresses within the last minute, on all nodes together.",
        response=responses.SharedTokens,
        params=(
            Param(
                "addresses",
                f"The least number of addresses; {MANY_ADDRESSES} by default.",
                Annotated[int, Meta(ge=2, le=ADDRESSES_ASKED_MAX)],
            ),
        ),
        errors=(400,),
    ),
    ("GET", "/v1/route"): Rule(
        summary="The node to which a viewer would be sent, and why.",
        response=responses.Route,
        params=_ROUTE_PARAMS,
        errors=(400,),
    ),
    ("GET", "/v1/play/{path}"): Rule(
        summary="A playlist or segment from this node's public port, with the status that a viewer gets there.",
        content_type=MEDIA,
        errors=(400, 404, 502, 503, 504),
    ),
    ("GET", "/v1/preview/{path}"): Rule(
        summary="A playlist or segment, also a protected one. Refused if the port has no login.",
        role=Role.OPERATE,
        content_type=MEDIA,
        errors=(400, 404, 502, 503, 504),
    ),
    ("GET", "/v1/dns"): Rule(
        summary="The zones in DNS, and which of them an address is led to.",
        response=DnsExplanation,
        params=(Param("address", "The IP address of a viewer, or of a resolver that names no subnet."),),
        errors=(400,),
    ),
    ("GET", "/v1/monsoon"): Rule(summary="Degradation of service.", response=responses.Monsoon),
    ("POST", "/v1/monsoon"): _order(
        summary="Force a degradation level for a limited time, or end that.",
        request=requests.OverrideRequest,
        audited=("scope", "name", "level", "for_s"),
    ),
    ("GET", "/v1/prewarm"): Rule(
        summary="Objects fetched before viewers request them.",
        response=responses.Prewarm,
        params=(Param("nodes", "If present, ask all members how far they are with each announcement."),),
    ),
    ("POST", "/v1/prewarm"): _order(
        summary="Announce a path that viewers will request, or cancel that.",
        request=requests.PrewarmRequest,
        audited=("path", "at", "zone", "cancel"),
    ),
    ("GET", "/v1/quality"): Rule(
        summary="Playback quality by zone and ISP, bitrate caps and reroutes.", response=responses.Quality
    ),
    ("GET", report.PATH): Rule(
        summary="Viewers, bytes and faults of a scheduled event or a span of time, from all nodes. May take seconds.",
        response=report.Report,
        params=(
            Param("event", "The name of a scheduled event that has begun.", Name),
            Param("since", "Unix time of the start. Default: the event's, or an hour before the end.", Time),
            Param("until", "Unix time of the end. Default: the event's, or now.", Time),
        ),
        errors=(400, 503),
    ),
    ("GET", "/v1/log"): Rule(summary="Log levels of this node.", response=responses.Logging),
    ("POST", "/v1/log"): Rule(
        summary="Change a log level for a limited time.",
        role=Role.OPERATE,
        request=requests.LogRequest,
        response=responses.Logging,
        audited=("level", "logger", "for_s"),
    ),
    ("GET", "/v1/schedule"): Rule(
        summary="Planned events, and the capacity for them.", response=responses.Schedule
    ),
    ("POST", "/v1/schedule"): _order(
        summary="Schedule an event, or change it.",
        request=requests.ScheduleRequest,
        audited=("name", "at", "expected_peak", "growth_per_minute", "duration_s"),
    ),
    ("DELETE", "/v1/schedule/{name}"): _order(
        summary="Remove an event from the schedule.",
        params=(_MAJORITY,),
        errors=(400, *_EVENT_ERRORS),
    ),
    ("DELETE", "/v1/members/{name}"): _order(
        summary="Remove a dead member from the tables of all nodes.",
        params=(_MAJORITY,),
        errors=(400, *_EVENT_ERRORS),
    ),
    ("GET", "/v1/origins"): Rule(
        summary="All origins as this node sees them, the best of each service first.",
        response=responses.Origins,
    ),
    ("GET", CHECKS_PATH): Rule(
        summary="Ask all origins whether a dead encoder would be noticed, and a backup could take over. Takes seconds.",
        response=StreamChecks,
        params=(
            Param(
                "stream",
                "Path of a playlist or MPD. Default: the live streams that are watched at this node.",
            ),
            Param("host", "The host name that viewers use for it, if that selects its service."),
        ),
        errors=(400,),
    ),
    ("POST", "/v1/origins"): _order(
        summary="Add, drain or remove an origin on all nodes.",
        request=requests.OriginRequest,
        audited=("service", "priority", "weight"),  # a client may send a URL with a password
    ),
    ("POST", "/v1/origins/choice"): _order(
        summary="Choose the origin of a live stream on all nodes.",
        request=requests.ChoiceRequest,
        audited=("stream", "host"),
    ),
    ("GET", "/v1/services"): Rule(
        summary="The services with their settings, origins, and totals of this node.",
        response=responses.Services,
    ),
    ("GET", "/v1/cdns"): Rule(
        summary="Other CDNs as this node sees them, those that get viewers first.", response=responses.Cdns
    ),
    ("POST", "/v1/cdns"): _order(
        summary="Add, drain or remove another CDN on all nodes.",
        request=requests.CdnRequest,
        audited=("add", "drain", "remove", "reset", "role", "percent", "max_mbps"),
    ),
    ("GET", "/v1/keys"): Rule(
        summary="The gossip keys' ids and fingerprints, and the members that have them.",
        response=responses.Keys,
    ),
    ("GET", HANDOVER_PATH): Rule(
        summary="The keys in use, for a new host of a cluster file; encrypted with its join key.",
        role=None,
        response=responses.Object,
        errors=(404, 503),
    ),
    ("POST", "/v1/keys"): _order(
        summary="Install a gossip key (by HTTPS or from this machine only), make it the primary key, or remove it.",
        request=requests.KeyRequest,
        errors=(403, *_EVENT_ERRORS),
        audited=("force",),  # a client may send a key where an id belongs
    ),
    ("GET", "/v1/signing-keys"): Rule(
        summary="The keys of signed URLs, the members that have them, and their sessions.", response=KeyList
    ),
    ("POST", "/v1/signing-keys"): _order(
        summary="Add a public key for signed URLs on all nodes, or remove a key that no session uses.",
        request=requests.SigningKeyRequest,
        audited=("service", "force"),  # the event has the id; a client may send a secret
    ),
    ("GET", "/v1/audit"): Rule(
        summary="The latest write requests to this node, and their outcome.",
        role=Role.OPERATE,
        response=responses.Audit,
    ),
}
UNKNOWN = Rule(summary="", role=Role.OPERATE)
PURGE_METHOD = Rule(summary="PURGE at the public port.", role=Role.PURGE)
