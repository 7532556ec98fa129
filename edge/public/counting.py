"""The phase `count`, for both backends: what a request means for load, popularity, tokens and viewers' health."""

import time
from dataclasses import dataclass
from typing import Protocol

from edge.cache.tracks import Tracks
from edge.http.request import Client, Request
from edge.http.response import Response
from edge.public.viewers.finished import Finished
from edge.public.viewers.health import HealthMeter
from edge.state.viewers.active import Viewers
from edge.state.viewers.players import UNKNOWN_OBJECT, StreamObject
from edge.state.viewers.sent_bytes import SentBytes
from edge.state.viewers.token_use import TokenUse

_FAILED_FROM = 400


class TrafficSink(Protocol):
    """`Traffic`, or the next report of a worker process."""

    viewers: Viewers
    tokens: TokenUse
    sent: SentBytes

    def record(
        self,
        viewer: str,
        segment: str | None,
        size_bytes: int,
        now: float,
        address: str,
        *,
        client: str,
        is_guest: bool,
        sent: StreamObject,
        is_copy: bool,
    ) -> None:
        """See `Traffic.record`."""

    def add_bytes(self, size_bytes: int, now: float, /) -> None:
        """Count bytes that another node has got."""


@dataclass(frozen=True, slots=True)
class RequestCounter:
    """Counts requests for objects."""

    traffic: TrafficSink
    health: HealthMeter | None
    tracks: Tracks

    def count(self, done: Finished, now: float, request: Request | None = None) -> None:
        """Count a viewer's request. The `request` itself may tell more about their place."""
        viewer = done.viewer
        sent = UNKNOWN_OBJECT
        if done.is_served:
            sent = self.tracks.find(done.target, now) if done.status < _FAILED_FROM else UNKNOWN_OBJECT
            self.traffic.record(
                viewer,
                done.segment,
                done.size_bytes,
                now,
                done.address,
                client=done.client,
                is_guest=done.is_guest,
                sent=sent,
                is_copy=not done.session and sent.track.segment_s > 0 and done.is_whole,
            )
            if done.wants_media:
                self.traffic.viewers.idle.on_media(viewer, now)
            if done.status < _FAILED_FROM:
                self.count_for_stream(viewer, done.target, done.size_bytes, now)
            else:
                self.traffic.sent.add(self.traffic.viewers.stream_of(viewer), done.size_bytes)
            if done.token_id:
                self.traffic.tokens.record(done.token_id, done.address, now, done.key_reference)
        if self.health:
            self.health.on_request(viewer, done, now, request, is_variant=sent.track.is_variant)

    def count_for_stream(self, viewer: str, target: str, size_bytes: int, now: float) -> None:
        """Count bytes for the stream of their object. While that is unknown, they count for the viewer's."""
        sent = self.traffic.sent
        sent.correct(self.tracks.find_stream, now)
        if stream := self.tracks.find_stream(target, now):
            sent.add(stream, size_bytes)
        else:
            sent.add_guess(target, self.traffic.viewers.stream_of(viewer), size_bytes, now)

    def count_response(self, request: Request, response: Response, size_bytes: int) -> None:
        """As `count`, for a response of this process to a viewer or a node."""
        if request.client is Client.PEER:
            self.traffic.add_bytes(size_bytes, time.monotonic())
        else:
            self.count(Finished.of(request, response, size_bytes), time.monotonic(), request)

    def on_refused(self, viewer: str, address: str, user_agent: str, refusal: str) -> None:
        """A viewer has got a response with a `Response.refusal`."""
        if self.health:
            self.health.on_refused(viewer, address, user_agent, refusal, time.monotonic())
