"""Sends the requests of one viewer, and counts latencies and failures."""

import asyncio
import re
import time
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from edge.player.client import Client, Response
from edge.player.cmcd import PlayerState, cmcd_headers, cmcd_query
from edge.player.counts import KINDS, Counts
from edge.player.load_policy import FRAGMENT, LoadPolicy
from edge.player.stream import PlaybackError, Resource

CmcdMode = Literal["headers", "query", "off"]
REFUSALS = "status 429", "status 503"
_NOT_FOUND = 404
_TICK_S = 0.05
_EXCERPT_BYTES = 120
_ORIGIN_PARTS = 3  # of "http://host" between slashes
_CMSD = "CMSD-Dynamic"
_MAX_BITRATE = re.compile(r";\s*mb=([0-9]{1,9})\b")


class RequestError(PlaybackError):
    """A request has failed, and is counted. The text is its kind and the problem."""

    def __init__(self, request: Request, problem: str, detail: str = "") -> None:
        super().__init__(f"{request.kind} {problem}")
        self.request = request
        self.problem = problem
        self.detail = detail


class CappedError(PlaybackError):
    """The playlist of a higher bitrate is missing, which is no failure: the node may have withdrawn it."""

    def __init__(self, kbps: float) -> None:
        super().__init__("capped")
        self.kbps = kbps


class Request(NamedTuple):
    """One request."""

    resource: Resource
    kind: str  # one of `KINDS`, or init or index, which count as segments
    object_type: str = "m"  # of CMCD
    kbps: float = 0.0  # of the rendition
    due: float | None = None  # when it should have been sent, monotonic seconds; None: now
    expected: tuple[int, ...] = ()  # statuses that are no failures
    is_held: bool = False  # by the server, until there is news; such a wait is no latency
    policy: LoadPolicy = FRAGMENT


class RateLimit:
    """Lets the viewers of a process send at most `rate` requests a second."""

    def __init__(self, rate: int, counters: Counts) -> None:
        self._counters = counters
        self._planned: deque[float] = deque(maxlen=rate)  # times of the last requests

    async def wait(self) -> bool:
        """Wait until a request may be sent; whether it was held back."""
        now = time.monotonic()
        planned = self._planned
        at = max(now, planned[0] + 1.0) if len(planned) == planned.maxlen else now
        planned.append(at)
        if at > now:
            self._counters.counts["held_back"] += 1
            await sleep_until(at)
        return at > now


@dataclass(slots=True)
class Requester:
    """The requests of one viewer; `state_of` gives what they report with each."""

    client: Client
    counters: Counts
    limit: RateLimit | None
    state_of: Callable[[Request], PlayerState]
    cmcd: CmcdMode = "query"
    policy: LoadPolicy | None = None  # for all requests, in place of their own
    query: str = ""  # fields that every request gets, unless it has them
    lowest_kbps: float = field(default=float("inf"), init=False)  # playlists above it may be capped
    cap_kbps: int | None = field(default=None, init=False)  # as the server has announced last
    host: str = field(default="", init=False)  # and port of the last response with a playlist or a segment
    stays: bool = field(default=False, init=False)  # whether all requests follow the redirect of a playlist
    # The beginning of URLs, and its replacement.
    moved: tuple[str, str] | None = field(default=None, init=False)
    has_failed: bool = field(default=False, init=False)  # whether any request for the stream has
    was_refused: bool = field(default=False, init=False)  # whether one of them has got one of `REFUSALS`

    async def send(self, request: Request) -> Response:
        """The response; raises CappedError, or RequestError after counting a failure."""
        counters = self.counters
        was_held = self.limit is not None and await self.limit.wait()
        sent = time.monotonic()
        due = sent if was_held or request.due is None else request.due
        counters.counts["requests"] += 1
        try:
            response = await self._fetch(request)
        except asyncio.CancelledError:
            counters.counts["abandoned"] += 1
            raise
        except RequestError as error:
            if error.problem == "timeout":
                self._count_latency(request, due)
            if request.kind != "steering":
                self.has_failed = True
                self.was_refused |= error.problem in REFUSALS
            counters.on_failure(str(error), due)
            raise
        self._count_latency(request, due)
        return response

    async def send_with_retries(self, request: Request) -> Response:
        """Like `send`, for a request without an alternative. Its policy says how often it is repeated."""
        retries = 0
        policy = self.policy or request.policy
        while True:
            try:
                return await self.send(request)
            except RequestError as error:
                delay_s = policy.retry_delay_s(error.problem, retries)
                if delay_s is None or not policy.repeats(error.problem):
                    raise
            await asyncio.sleep(delay_s)
            request = request._replace(due=None)
            retries = retries + 1

    def count_failure(self, error: Exception) -> None:
        """Count that a response could not be used, unless `send` has counted it."""
        if not isinstance(error, RequestError):
            self.has_failed = True
            self.counters.on_failure(str(error), time.monotonic())

    def _count_latency(self, request: Request, due: float) -> None:
        if not request.is_held:
            kind = request.kind if request.kind in KINDS else "segment"
            self.counters.on_response(kind, time.monotonic() - due)

    async def _fetch(self, request: Request) -> Response:
        response = await self.client.get(
            *self._url_and_headers(request),
            self.policy or request.policy,
            byte_range=request.resource.byte_range,
            is_media=request.kind in ("segment", "init"),
            follows_redirects=request.kind != "route",
            on_bytes=self._count_bytes,
        )
        if not response.status:
            raise RequestError(request, response.problem, response.detail)
        headers = response.headers
        self.counters.on_served(host := response.host)
        self.counters.counts["redirects"] += response.redirects + ("Location" in headers)
        self._check(request, response)
        if request.kind == "playlist" or _CMSD in headers:
            self.cap_kbps = _read_cap_kbps(headers)
        if request.kind in ("playlist", "segment"):
            self.host = host
        final_url = without_cmcd(response.url) if response.redirects else request.resource.url
        if response.redirects and self.stays and request.kind == "playlist":
            self.moved = _moved_prefix(request.resource.url, final_url)
            final_url = request.resource.url
        return response if final_url == response.url else response._replace(url=final_url)

    def _count_bytes(self, size: int) -> None:
        self.counters.counts["bytes"] += size

    def _url_and_headers(self, request: Request) -> tuple[str, list[str]]:
        url = request.resource.url
        if self.moved and url.startswith((f"{self.moved[0]}/", f"{self.moved[0]}?")):
            url = self.moved[1] + url.removeprefix(self.moved[0])
        if self.query:
            present = [parameter.partition("=")[0] for parameter in url.partition("?")[2].split("&")]
            missing = (
                parameter for parameter in self.query.split("&") if parameter.partition("=")[0] not in present
            )
            url = with_query(url, "&".join(missing))
        if self.cmcd == "query":
            url = with_query(url, cmcd_query(self.state_of(request)))
        return url, cmcd_headers(self.state_of(request)) if self.cmcd == "headers" else []

    def _check(self, request: Request, response: Response) -> None:
        """Raise an error unless a player could use the response."""
        status = response.status
        if status in request.expected:
            return
        if status == _NOT_FOUND and request.kind == "playlist" and request.kbps > self.lowest_kbps:
            raise CappedError(request.kbps)
        if status == 200 and request.resource.byte_range:
            raise RequestError(request, "range ignored")
        content_type = response.headers.get("Content-Type", "").lower()
        if status not in (200, 206):
            excerpt = response.body[:_EXCERPT_BYTES] if content_type.startswith("text/plain") else b""
            raise RequestError(request, f"status {status}", excerpt.decode(errors="replace").strip())
        if request.kind == "segment" and content_type.startswith("text/html"):
            raise RequestError(request, "is a web page")
        if request.kind not in ("route", "steering") and (result := cache_result(response.headers)):
            self.counters.counts[f"cache_{result}"] += 1
        if response.problem or not response.size:
            raise RequestError(request, response.problem or "empty", response.detail)


def _read_cap_kbps(headers: Mapping[str, str]) -> int | None:
    """The bitrate cap that a response announces (CTA-5006, key `mb`); None if it announces none."""
    return min(map(int, _MAX_BITRATE.findall(headers.get(_CMSD, ""))), default=None)


def _moved_prefix(asked: str, final: str) -> tuple[str, str]:
    """The beginnings in which a URL and its redirect differ: the server, and marks in the path."""
    old, new = (url.partition("?")[0].split("/") for url in (asked, final))
    while min(len(old), len(new)) > _ORIGIN_PARTS and old[-1] == new[-1]:
        del old[-1], new[-1]
    return "/".join(old), "/".join(new)


def with_query(url: str, query: str) -> str:
    """A URL with more fields in its query."""
    return f"{url}{'&' if '?' in url else '?'}{query}" if query else url


def without_cmcd(url: str) -> str:
    """A URL without the field CMCD. The others keep their spelling, which a signature may cover."""
    path, _, query = url.partition("?")
    return with_query(
        path, "&".join(parameter for parameter in query.split("&") if not parameter.startswith("CMCD="))
    )


def on_tick(at: float) -> float:
    """The nearest time at which other viewers act too. Together they need less processor time than one by one."""
    return _TICK_S * round(at / _TICK_S)


async def sleep_until(at: float) -> None:
    """Sleep until a time, monotonic seconds."""
    await asyncio.sleep(max(0.0, at - time.monotonic()))


_HIT = re.compile(r"hit|stale|updating", re.IGNORECASE)
_STANDARD_HIT = re.compile(r";\s*hit\b")
_COLLAPSED = re.compile(r";\s*collapsed\b")


def cache_result(headers: Mapping[str, str]) -> str:
    """`hit` at the nearest cache; `miss` there, but no request to the origin; `origin`; empty if unknown.

    `Cache-Status` (RFC 9211) goes first. The other headers are those of CloudFront, Fastly, Akamai, Cloudflare and
    nginx. In all of them the cache that is nearest to the viewer is the last.
    """
    if status := headers.get("Cache-Status"):
        if _STANDARD_HIT.search(status.rpartition(",")[2]):
            return "hit"
        return "miss" if _STANDARD_HIT.search(status) or _COLLAPSED.search(status) else "origin"
    if status := headers.get("X-Cache") or headers.get("CF-Cache-Status") or headers.get("X-Cache-Status"):
        if _HIT.search(status.rpartition(",")[2]):
            return "hit"
        return "miss" if _HIT.search(status) else "origin"
    return ""
