"""Content steering in a player (RFC 8216bis §7, ETSI TS 103 998), and the change of pathway after errors."""

import base64
import time
from collections.abc import Callable, Iterable
from typing import Any
from urllib.parse import quote, unquote_to_bytes

import orjson
from yarl import URL

from edge.player.abr import Throughput
from edge.player.client import Response
from edge.player.load_policy import STEERING_MANIFEST
from edge.player.penalties import Penalties
from edge.player.requester import Request, Requester, sleep_until, with_query
from edge.player.stream import Pathway, PlaybackError, Presentation, Rendition, Resource, resolve_url

_TTL_S = 300.0  # default
_TTL_MIN_S = 1.0
_TTL_MAX_S = 3600.0
_GONE = 410
_TOO_MANY = 429
_INVALID = AttributeError, KeyError, TypeError, ValueError


class Steering:
    """Which pathway a player uses; `server_url` is empty without steering, and `protocol` is HLS or DASH."""

    def __init__(self, presentation: Presentation, protocol: str) -> None:
        self._protocol = protocol
        self._listed = self._pathways = presentation.pathways
        self._clones: list[Any] = []
        self._priority: list[str] = []  # of the last manifest
        self._failed = Penalties[str]()
        self.current = presentation.first
        self.server_url = presentation.steering_url
        self.ttl_s = _TTL_S

    def pathway(self, presentation: Presentation) -> Pathway:
        """The current pathway in the newest presentation; the first one if that no longer has it."""
        if presentation.pathways is not self._listed:
            self._listed = presentation.pathways
            self._pathways = _with_clones(self._listed, self._clones)
        return self._pathways.get(self.current) or self._pathways[presentation.first]

    def switch_after_error(self) -> bool:
        """Avoid the current pathway for five minutes; whether another one is left."""
        before = self.current
        self._failed.add(before)
        self.current = self._first_usable(self._priority or self._pathways)
        return self.current != before

    async def follow(
        self, requester: Requester, throughput: Throughput, on_switch: Callable[[], None]
    ) -> None:
        """Request steering manifests as often as the server says, until it answers 410. Failures are only counted."""
        if self.server_url.startswith("data:") and not await self._follow_inline(requester, on_switch):
            return
        while True:
            due = time.monotonic()
            pause_s = None
            resource = Resource(self.request_url(throughput.kbps))
            try:
                response = await self._send(
                    requester,
                    Request(resource, "steering", "o", expected=(_GONE, _TOO_MANY), policy=STEERING_MANIFEST),
                )
                if response.status == _GONE:
                    return
                if response.status == _TOO_MANY:
                    retry_after = response.headers.get("Retry-After", "")
                    pause_s = float(retry_after) if retry_after.isdecimal() else None
                elif self.apply(response.body, response.url.partition("?")[0]):
                    requester.counters.counts["steered"] += 1
                    on_switch()
            except PlaybackError as error:
                requester.count_failure(error)
            await sleep_until(due + (pause_s or self.ttl_s))

    async def _send(self, requester: Requester, request: Request) -> Response:
        return await requester.send_with_retries(request)

    async def _follow_inline(self, requester: Requester, on_switch: Callable[[], None]) -> bool:
        """Follow a manifest that is in the URI itself, for its TTL; whether it names a server for the next one."""
        uri, self.server_url = self.server_url, ""
        try:
            if self.apply(_content_of(uri), ""):
                requester.counters.counts["steered"] += 1
                on_switch()
        except PlaybackError as error:
            requester.count_failure(error)
        await sleep_until(time.monotonic() + self.ttl_s)
        return bool(self.server_url)

    def request_url(self, kbps: float | None) -> str:
        """The URL of the next manifest, with the current pathway and the throughput."""
        query = f"_{self._protocol}_pathway={quote(chr(34) + self.current + chr(34), safe='')}"
        if kbps is not None:
            query += f"&_{self._protocol}_throughput={round(kbps * 1000)}"
        return with_query(self.server_url, query)

    def apply(self, body: bytes, url: str) -> bool:
        """Follow a steering manifest; whether the pathway changes. Raises PlaybackError if it is invalid."""
        try:
            manifest: dict[str, Any] = orjson.loads(body)
            ttl_s = float(manifest.get("TTL", _TTL_S))
            names = manifest.get("SERVICE-LOCATION-PRIORITY") or manifest["PATHWAY-PRIORITY"]
            priority = [str(name) for name in names]
            reload_uri = str(manifest.get("RELOAD-URI", ""))
            clones = list(manifest.get("PATHWAY-CLONES", ()))
        except _INVALID:
            raise PlaybackError("bad steering") from None
        self._pathways = _with_clones(self._listed, clones)
        self._clones = clones
        self.ttl_s = min(max(ttl_s, _TTL_MIN_S), _TTL_MAX_S)
        self.server_url = resolve_url(url, reload_uri) if reload_uri else self.server_url
        before = self.current
        self._priority = priority
        self.current = self._first_usable(priority)
        if self.current not in self._pathways:  # a clone that the server no longer describes
            self.current = next(iter(self._pathways))
        return self.current != before

    def _first_usable(self, names: Iterable[str]) -> str:
        """The first pathway that is known and has not failed lately; the current one if there is none."""
        usable = (name for name in names if name in self._pathways and name not in self._failed)
        return next(usable, self.current)


def _content_of(uri: str) -> bytes:
    """The content of a data URI (RFC 2397); raises PlaybackError if it is invalid."""
    kind, _, content = uri.partition(",")
    try:
        return (
            base64.b64decode(unquote_to_bytes(content))
            if kind.endswith(";base64")
            else unquote_to_bytes(content)
        )
    except ValueError:
        raise PlaybackError("bad steering") from None


def _with_clones(pathways: dict[str, Pathway], clones: Iterable[Any]) -> dict[str, Pathway]:
    """Pathways with those of `PATHWAY-CLONES` (RFC 8216bis §7.2); raises PlaybackError if these are invalid."""
    every = dict(pathways)
    try:
        for clone in clones:
            if clone["ID"] not in every and (base := every.get(clone["BASE-ID"])):
                every[clone["ID"]] = _clone(base, clone["URI-REPLACEMENT"])
    except _INVALID:
        raise PlaybackError("bad steering") from None
    return every


def _clone(base: Pathway, replacement: Any) -> Pathway:
    """A pathway at another host, with more query parameters. The port stays unless the host has one, as in DASH."""
    host = replacement.get("HOST")
    params = replacement.get("PARAMS") or {}

    def move(rendition: Rendition) -> Rendition:
        url = URL(rendition.url, encoded=True)
        if host:
            other = URL(f"//{host}")
            url = url.with_host(other.host or host).with_port(other.explicit_port or url.explicit_port)
        return rendition._replace(url=str(url.update_query(params)))

    groups = dict.fromkeys(variant.audio for variant in base.variants)
    audios = {group: tuple(map(move, base.audios.get(group, ()))) for group in groups}
    return Pathway(tuple(map(move, base.variants)), audios)
