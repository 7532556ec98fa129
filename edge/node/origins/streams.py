"""Tells other nodes when a live stream moves or restarts, and operators which are stuck, moved or unprotected.

It also applies the origin that an operator has chosen for a stream.

A move makes all nodes fetch a live stream from another origin than its usual one, which is the first in rank. A stream
is stuck while its viewers get no new segments. Origins are aligned if they number and name segments alike.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from edge.cache.base import NodeCache
from edge.cache.purge import Purge
from edge.decide.orders.origin_changes import parse_url
from edge.decide.orders.table import MOVES, ORIGIN_CHOICES, RESTARTS, Text
from edge.decide.origins.moves import MOVE_TTL_S, Move, OriginChoice, StreamFault, StreamMove
from edge.decide.origins.stream_checks import StreamChecks
from edge.gossip import GossipNode
from edge.http.keys import BadTargetError
from edge.model import ConfigError, Durable, GossipEvent, UrgentEvent
from edge.node.orders.events import DurableEvents

REPORT_EVERY_S = 0.5
REPORTED_MAX = 256  # streams
CHECKED_MAX = 64  # streams at a time
# Shares of the event log that these may fill
_MOVES_SHARE = 0.25
_RESTARTS_SHARE = 0.125


@dataclass(eq=False, repr=False)
class StreamMonitor:
    """The streams of one node."""

    cache: NodeCache  # watches and moves the streams
    node: GossipNode  # stores and distributes the events
    events: DurableEvents  # creates them, and reports new ones
    events_max: int  # size of the event log
    on_event: Callable[[GossipEvent], None]  # called when a stream gets stuck, moves or recovers

    def __post_init__(self) -> None:
        self._streams = self.cache.streams
        # Stream → whether it is stuck, and where it has moved
        self._reported: dict[str, tuple[bool, str]] = {}
        # Moves and restarts that other nodes were not told, and must notice themselves
        self.not_announced = 0
        self.events.subscribe(RESTARTS, self._on_restart)
        self.events.subscribe(MOVES, self._on_move)
        self.events.subscribe(ORIGIN_CHOICES, self._on_choice)

    @property
    def moves(self) -> Counter[str]:
        """The moves that this node has decided, by reason."""
        return self._streams.decided

    async def run(self) -> None:
        """Report changes until cancelled."""
        while True:
            self._end_moves_to_drained()
            self.report()
            await asyncio.sleep(REPORT_EVERY_S)

    def status(self) -> list[dict[str, Any]]:
        """The streams that are stuck, then those that are not at their usual origin; at most `REPORTED_MAX`."""
        stuck = self.cache.stuck_streams()
        moves = dict(self._streams.moves())
        found = list[dict[str, Any]]()
        for stream in [*sorted(stuck), *sorted(moves.keys() - stuck.keys())]:
            service, origins = self._service_of(stream)
            move = moves.get(stream)
            # A move to the usual origin, which is the first, or to a drained one does not count.
            if move and move.to not in origins[1:]:
                move = None
            if stream in stuck:
                playlist, (origin, reason, since) = stuck[stream]
            elif move:
                playlist = move.playlist
                origin = move.left
                reason = move.reason
                since = move.since
            else:
                continue
            found.append(
                {
                    "stream": stream,
                    "service": service,
                    "playlist": playlist,  # at which the fault was noticed
                    "origin": origin,  # that has the fault: where the stream is stuck, or which it has left
                    "reason": reason.value,
                    "since": round(since, 1),  # when the playlist last advanced there, Unix time
                    "stuck": stream in stuck,
                    "moved_to": move.to if move else "",
                    "aligned": move.aligned if move else True,  # whether players could go on after the move
                }
            )
            if len(found) == REPORTED_MAX:
                break
        return found

    async def check(self, path: str, host: str) -> StreamChecks:
        """Check whether the backup origins could take over the stream that viewers get for a host and a raw path.

        Without a path, it checks up to `CHECKED_MAX` of the live streams that are watched at this node.

        Raises:
            ConfigError: the path is invalid.
        """
        watched = sorted(set(filter(self.cache.services.text_of, self.cache.live_streams())))
        streams = [self._locate(path, host)] if path else watched
        checks = await asyncio.gather(*map(self.cache.check_stream, streams[:CHECKED_MAX]))
        return StreamChecks(checks, len(streams) - len(checks))

    def choose(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Store an operator's choice of the usual origin for a stream.

        `fields` has `stream` (a path), and may have `host` and `origin` (a URL). Without `origin`, the choice is reset.

        Raises:
            ConfigError: the path is invalid, or its service has no such origin.
            EventRejectedError: there are too many choices or events.
        """
        path = self._locate(fields["stream"], fields.get("host", ""))
        url = parse_url(fields["origin"]) if "origin" in fields else ""
        _, origins = self._service_of(path)
        if url and url not in origins:
            hint = f"the origins of this stream that are not drained are: {', '.join(origins)}"
            raise ConfigError("origin", f"{url} is not among them", hint)
        return self.events.create_change(ORIGIN_CHOICES, OriginChoice(path, url, self.events.wall_s()))

    def chosen(self) -> dict[str, str]:
        """The origins that operators have chosen, by stream."""
        return {choice.path: choice.origin for choice in self.events.orders(ORIGIN_CHOICES) if choice.origin}

    def report(self) -> None:
        """Create an event for each stream whose state has changed."""
        now = time.monotonic()
        before = self._reported
        status = {state["stream"]: state for state in self.status()}
        self._reported = {stream: (state["stuck"], state["moved_to"]) for stream, state in status.items()}
        for stream, state in status.items():
            if self._reported[stream] != before.get(stream):
                self.on_event(UrgentEvent("stream", stream, _describe(state, self._streams.wall()), now))
        for stream in sorted(before.keys() - status.keys()):
            _, moved_to = before[stream]
            text = "is back at its usual origin" if moved_to else "is no longer stuck"
            self.on_event(GossipEvent("stream", stream, f"stream {stream} {text}", now))

    def _locate(self, path: str, host: str) -> str:
        """The path inside the cluster for a viewer's raw path and host."""
        services = self.cache.services
        try:
            path = services.locate(host, path, "").key.path
        except BadTargetError as error:
            raise ConfigError("stream", f"is not valid: {error}", "use e.g. /live/main.m3u8") from None
        if not services.table.publishes(path):
            raise ConfigError("stream", "is not among the paths of its service", "see `edge services`")
        return path

    def _end_moves_to_drained(self) -> None:
        """End the moves to origins that are drained. Otherwise their streams would go there when the drain ends."""
        for stream, move in list(self._streams.moves()):
            _, origins = self._service_of(stream)
            if move.to not in origins:
                ended = replace(move, to="")  # a move to nowhere returns the stream to its usual origin
                if self._streams.moved[stream].is_own:  # only the node that has made it tells the others
                    self.announce_move(stream, ended)
                self._streams.apply(stream, ended, for_s=0.0, is_own=False)

    def _service_of(self, stream: str) -> tuple[str, list[str]]:
        """The name of a stream's service, and its origins, the usual one first."""
        try:
            name = self.cache.services.key_of(stream).service.name
        except BadTargetError:
            return "", []
        origin = self.cache.origins.by_service.get(name)
        return name, self._streams.origins_of(stream, origin.pool) if origin else []

    def announce_move(self, stream: str, move: Move) -> None:
        """Tell the other nodes of a move that this one has decided."""
        order = StreamMove.decided_in(self.node.member.zone, stream, move)
        if not self.events.try_to_create(MOVES, order, _MOVES_SHARE * self.events_max):
            self.not_announced += 1

    def announce_restart(self, purge: Purge) -> None:
        """Let the other nodes revalidate the objects of a stream whose encoder has restarted."""
        order = Text(purge.value[1:], purge.what)
        if not self.events.try_to_create(RESTARTS, order, _RESTARTS_SHARE * self.events_max):
            self.not_announced += 1

    def _on_restart(self, event: Durable) -> None:
        """Revalidate the objects of a stream at which another node has noticed a restart of the encoder."""
        restart = RESTARTS.read(event)
        if restart and event.origin != self.events.node_name:
            with suppress(ConfigError):  # the path is invalid
                purge = Purge("prefix" if restart.body == "prefix" else "url", f"/{restart.name}", soft=True)
                self._streams.revalidate(purge)

    def _on_move(self, event: Durable) -> None:
        """Follow the move of a stream, unless it is for another zone, or an operator has chosen its origin since."""
        order = MOVES.read(event)
        if order is None or order.only_in not in (None, self.node.member.zone):
            return
        choice = self._streams.choice_of(order.stream)
        if choice is None or choice.at < event.created_s:
            for_s = event.expires_ms / 1000 - self.events.wall_s()
            self._streams.apply(order.stream, order.move, for_s, is_own=event.origin == self.events.node_name)

    def _on_choice(self, event: Durable) -> None:
        """Apply an operator's choice of an origin. While it is new, it replaces the move of its stream.

        Nothing says that the two origins have the same segment numbers, so it is treated like a restart.
        """
        self._streams.choices = sorted(self.events.orders(ORIGIN_CHOICES), key=lambda choice: -choice.at)
        if choice := ORIGIN_CHOICES.read(event):
            stream = self._streams.name_of(choice.path)
            _, origins = self._service_of(stream)
            for_s = choice.at + MOVE_TTL_S - self.events.wall_s()
            if origins and for_s > 0:
                move = Move(origins[0], "", StreamFault.RESTARTED, choice.path, choice.at, aligned=False)
                self._streams.apply(stream, move, for_s, is_own=False)


def _describe(status: dict[str, Any], now: float) -> str:
    """An entry of `StreamMonitor.status` as a sentence for operators."""
    where = f" at {status['origin']}" if status["origin"] else ""
    state = ("has " if status["reason"] in ("ended", "restarted") else "is ") + status["reason"]
    stalled_s = max(0.0, now - status["since"])
    text = f"stream {status['stream']} {state}{where}, last advanced {stalled_s:.0f} s ago"
    if status["stuck"]:
        return f"{text}; viewers get nothing new"
    return f"{text}; moved to {status['moved_to']}" + ("" if status["aligned"] else ", which is not aligned")
