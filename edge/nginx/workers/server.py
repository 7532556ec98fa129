"""The way of a request through a worker, from top to bottom.

    parse ─▶ gate ─┬─ REFUSE ───────────────────────────────────────────────┬─▶ deliver ─▶ count
      ▲            └─ SERVE, ASK ─▶ collapse ─┬─ a follower ────────────────┤
      │                                       └─ the leader ─┬─ ask ────────┤   in the main process
      └───────────────────────── RESTART ────────────────────┴─ get object ─┘   in the folder's worker

nginx sends a miss of media to the folder's worker, so no other process takes part.
"""

import asyncio
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace

from edge.http.body import Body, OpenEndedBody
from edge.http.keys import MEDIA, BadTargetError, Kind
from edge.http.marks import ROUTE_PATH
from edge.http.request import Client, Relay, Request
from edge.http.response import Response
from edge.nginx.cache_state import Write
from edge.nginx.protocol import AUTHORIZE_PATH, FOR_NODE
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.collapsing import Collapser
from edge.nginx.workers.connections import Connection, RequestHead
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.counts import Counts
from edge.nginx.workers.fill_responder import FillResponder
from edge.nginx.workers.leases import final_lease
from edge.nginx.workers.links import Links
from edge.nginx.workers.main_process import MainProcess
from edge.nginx.workers.messages import GetObject, Setup
from edge.nginx.workers.personal import personalize
from edge.nginx.workers.playlists import PlaylistExchange
from edge.nginx.workers.replies import NoReply, RelayedBody, Reply
from edge.nginx.workers.transaction import Transaction
from edge.public.gate import Gate, Outcome
from edge.public.objects import ObjectPhases, log_response
from edge.public.parser import RequestParser, refuse_target
from edge.public.routing.cdns import CdnRedirects
from edge.public.routing.shards import is_reload, shard_number

_ATTEMPTS = 3  # see `NoReply.RESTART`
_RNG = random.Random()


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerServer:
    """Answers requests, with the parts that `Worker` has built."""

    setup: Setup
    main: MainProcess
    links: Links
    counts: Counts
    # As the viewer's worker
    parser: RequestParser
    answer_auth_request: Callable[[Request], Response] | None  # None: no path needs a token
    gate: Gate
    cdns: CdnRedirects
    collapser: Collapser
    counter: LogCounter
    # As the folder's worker
    local: WorkerCache
    phases: ObjectPhases
    playlists: PlaylistExchange
    responder: FillResponder

    async def handle(self, head: RequestHead, connection: Connection) -> None:
        """Answer a request of nginx, unless that fails."""
        for _ in range(_ATTEMPTS):
            epoch = await self.main.catch_up()
            request = self._parse(head)
            if isinstance(request, Response):
                await connection.send(Reply(request))
                return
            transaction = self._pass_gate(request, epoch)
            if transaction.decision.wait_s:
                await asyncio.sleep(transaction.decision.wait_s)
                await self.main.catch_up()
            reply = await self._collapse(transaction)
            if isinstance(reply, Reply):
                await self._deliver(transaction, reply, connection)
            if reply is not NoReply.RESTART:
                return

    def _parse(self, head: RequestHead) -> Request | Response:
        """The request; or the response to one that is invalid, or is nginx's own."""
        try:
            request = self.parser.parse_head(*head)
        except BadTargetError as error:
            request = self.parser.without_target(head.method, head.path, head.headers)
            return refuse_target(request, error, self.local.cache.counters)
        if self.answer_auth_request and head.path == AUTHORIZE_PATH:
            return self.answer_auth_request(request)
        steering = self.setup.config.steering
        shard = 0 if steering.enabled is False else shard_number(request, steering.shards, _RNG)
        return replace(request, relay=Relay(self.counter.traffic.is_watching(request), shard))

    def _pass_gate(self, request: Request, epoch: int) -> Transaction:
        snapshot = self.local.snapshot.gate
        if self.main.is_silent:
            snapshot = replace(snapshot, may_be_outdated=True)
        decision = self.gate.decide(request, snapshot)
        token = decision.token
        tokens = token.uri_tokens(request, may_seal=request.key.kind not in MEDIA) if token else None
        placeholders = tokens.as_placeholders(self.setup.placeholder) if tokens else None
        transaction = Transaction(request, decision, epoch, self.local.rules.version, tokens, placeholders)
        if (
            request.key.kind is Kind.PLAYLIST or request.raw_path == ROUTE_PATH
        ) and not snapshot.may_be_outdated:
            is_watching = is_reload(request) or (request.relay and request.relay.is_watching)
            if decision.questions or not (is_watching or decision.refusal):
                transaction.cdn_options = self.cdns.options(request)
        return transaction

    async def _collapse(self, transaction: Transaction) -> Reply | NoReply:
        decision = transaction.decision
        # nginx removes a viewer's conditions, such as If-None-Match, only from requests for its cache.
        has_conditions = transaction.request.client is not Client.FRONT and not decision.refusal
        if decision.outcome is not Outcome.REFUSE and not has_conditions:
            return await self.collapser.get(transaction, self._forward)
        reply = await self._forward(transaction)
        if isinstance(reply, Reply) and isinstance(reply.response.body, RelayedBody):
            reply.response.body.pass_on()
        return reply

    async def _forward(self, transaction: Transaction) -> Reply | NoReply:
        """The response to a request that follows no other."""
        request = transaction.request
        decision = transaction.decision
        if decision.outcome is Outcome.ASK:
            answer = await self.main.ask(request, decision.questions)
            if answer is not Outcome.SERVE:
                return Reply(answer) if answer else NoReply.FAILED
            await self.main.catch_up()
        if decision.refusal:
            with self.phases.observer.request(request) as on_response:
                on_response(decision.refusal)
            return await self._for_nginx(request, decision.refusal)
        transaction.has_reached_cache = True
        call = GetObject(request, transaction.placeholders, transaction.rules_version)
        if (worker := self.local.worker_of(request.key.path)) == self.local.number:
            return await self.get_object(call)
        self.counts.relayed += 1
        return await self.links.get_object(worker, call)

    async def get_object(self, call: GetObject) -> Reply | NoReply:
        """In the folder's worker: the phases from `lookup` to `deliver`. Nothing is parsed or authorized again."""
        if call.rules_version != self.local.rules.version:
            return NoReply.RESTART
        request = call.request
        with self.phases.observer.request(request) as on_response:
            response = await self.phases.answer(request, lambda _: call.tokens)
            on_response(response)
        if response.stored and response.stored.playlist:
            await self.playlists.wait(request.key.target)
        return await self._for_nginx(request, response)

    async def _for_nginx(self, request: Request, response: Response) -> Reply | NoReply:
        """Say whether nginx may store a response, and who may follow it."""
        log_response(request, response)
        role = self.phases.role_of(request, response)
        write = None
        if request.client is Client.FRONT:
            prepared, write = await self.responder.prepare(request, response)
            if prepared is None:
                return NoReply.FAILED
            response = prepared
        elif request.client is Client.PEER:
            response.headers[FOR_NODE] = "1"
        response.lease = final_lease(request, response)
        is_finite = isinstance(response.body, Body) and not isinstance(response.body, OpenEndedBody)
        is_live = is_finite and self.local.cache.live.is_live(request.key)
        return Reply(
            response, response.stored is not None, is_live, role, partial(self._on_sent, request, write)
        )

    def _on_sent(self, request: Request, write: Write | None, streamed_bytes: int) -> None:
        if streamed_bytes:
            self.phases.count(request, streamed_bytes, requests=0)
        if write:
            self.responder.on_sent(write, streamed_bytes)

    async def _deliver(self, transaction: Transaction, reply: Reply, connection: Connection) -> None:
        """Back in the viewer's worker: send the response, and count what nginx's log will not show."""
        request = transaction.request
        if reply.role:
            self.gate.learn(request.key, reply.role)
        reply = await personalize(transaction, reply, self.cdns, self.setup.placeholder)
        response = reply.response
        if response.refusal:
            self.counter.requests.on_refused(
                request.viewer, request.address, request.user_agent, response.refusal
            )
        elif response.lease and response.lease.starts_session:
            self.counter.traffic.add_viewer(request)
        elif (
            response.lease
            and (state := self.cdns.selector.by_name.get(response.lease.cdn))
            and state.cdn.max_mbps
        ):
            state.add(request.viewer, time.monotonic())
            self.counts.at_bounded_cdns[state.cdn.name, request.viewer] += 1
        try:
            await connection.send(reply)
        finally:
            if transaction.has_reached_cache and request.client is not Client.FRONT:
                self.counter.requests.count_response(request, response, connection.sent_bytes)
