"""The access log for operators: a line of JSON for each request of a viewer, the same with both backends."""

import ipaddress
import re
import time
import zlib
from functools import lru_cache

import msgspec

from edge.config import Config
from edge.config.services import SCOPE
from edge.http.marks import without_tokens
from edge.http.request import QUESTION_PREFIX, READY_PATH
from edge.http.wrapped_tokens import WRAPPED
from edge.net.log_file import LogFile
from edge.public.viewers.finished import Finished
from edge.public.viewers.geo import Locator
from edge.state.networks import parse_address

# Wherever a viewer has put them: a JWT, a wrapped token, Akamai's HMAC, CloudFront's signature, a CBOR Web Token.
_TOKEN = re.compile(
    rf"ey[\w-]{{8,}}+\.ey[\w-]++\.[\w-]*+|{WRAPPED.pattern}|(?:hmac|Signature)(?:=|%3D)[\w~%-]++|2D3[RS]h[\w+/%-]{{40,}}",
    re.ASCII,
)
_PATH_MAX = 1024
_TEXT_MAX = 256
_SESSION_ID_CHARACTERS = 36
_TOKEN_MAX = 4096


class _Entry(msgspec.Struct, kw_only=True, gc=False):
    """One line."""

    time: str  # at which the response ended
    node: str
    viewer: str  # its address
    country: str
    session: str
    token_id: str
    subscriber_id: str
    service: str
    method: str
    path: str  # without marks and query
    status: int
    bytes: int  # of the body, as far as it was sent
    duration_ms: int
    cache: str  # see `cache_result`
    user_agent: str


class RequestLog:
    """Writes the lines, as section `log` of the settings says. For `counts`, see `LogFile`."""

    def __init__(self, config: Config, locator: Locator, counts: dict[str, int]) -> None:
        self.file = LogFile(
            config.log.access_path, config.log.access_max_bytes, counts, config.log.access_keep_s
        )
        self._node = config.node.name
        self._locator = locator
        self._sample = config.log.access_sample  # the share of the viewers whose requests are logged
        self._shortens = config.log.access_addresses == "short"  # log networks, not addresses
        self._encode = msgspec.json.Encoder().encode

    def add(self, request: Finished, ended_s: float, duration_s: float) -> None:
        """Write the line of a request, if its viewer is in the sample. `ended_s` is in seconds since 1970."""
        if request.path.endswith(READY_PATH):  # load balancers ask several times a second
            return
        path = _path(request.path, request.service)
        # A question of another node is refused like a viewer's request if its clock or key is wrong.
        if request.status >= 400 and path.startswith(QUESTION_PREFIX):
            return
        # The sample is chosen by a hash of the viewer, so that a viewer has all its requests logged, or none.
        if self._sample < 1 and zlib.crc32(request.viewer.encode(errors="replace")) >= self._sample * 2**32:
            return
        second, ms = divmod(round(1000 * ended_s), 1000)
        entry = _Entry(
            time=f"{_date_and_time(second)}.{ms:03}Z",
            node=self._node,
            viewer=_network_of(request.address) if self._shortens else _text(request.address),
            country=self._locator.country_of(request.address),
            session=_text(request.session),
            token_id=request.token_id,
            subscriber_id=request.subscriber_id,
            service=request.service,
            method=request.method,
            path=path,
            status=request.status,
            bytes=request.size_bytes,
            duration_ms=round(1000 * duration_s),
            cache=cache_result(request.cache_status, request.status),
            user_agent=_text(request.user_agent),
        )
        self.file.add(self._encode(entry) + b"\n")


@lru_cache(maxsize=256)
def cache_result(cache_status: str, status: int) -> str:
    """hit, stale or miss, by the field Cache-Status of a response; nothing if no cache was asked."""
    own = cache_status.rpartition(",")[2]  # each cache appends an entry, so the last is this node's
    if "; hit" in own:
        return "stale" if "; ttl=-" in own or "; detail=stale" in own else "hit"
    if "; fwd=" not in own:
        return ""
    return "stale" if "; detail=" in own and status < 400 else "miss"  # the detail says why the fill failed


def _text(text: str, length_max: int = _TEXT_MAX) -> str:
    """What a viewer has sent, cut to `length_max`, without tokens and without bytes that are not UTF-8."""
    if ".ey" in text or len(text) > _SESSION_ID_CHARACTERS:  # the search is slow, and a UUID has no token
        text = _without_tokens(text[: length_max + _TOKEN_MAX])
    return text[:length_max] if text.isascii() else text[:length_max].encode(errors="replace").decode()


@lru_cache(maxsize=1024)  # most viewers have one of few User-Agents
def _without_tokens(text: str) -> str:
    return _TOKEN.sub("", text)


@lru_cache(maxsize=1024)
def _path(path: str, service: str) -> str:
    return _text(without_tokens(path.removeprefix(SCOPE + service) if service else path), _PATH_MAX)


@lru_cache(maxsize=8)
def _date_and_time(second: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(second))


@lru_cache(maxsize=65_536)
def _network_of(address: str) -> str:
    """The first 24 bits of an IPv4 address, or 48 of an IPv6 address."""
    version, number = parse_address(address) or (0, 0)
    if version == 4:
        return str(ipaddress.IPv4Address(number >> 8 << 8))
    return str(ipaddress.IPv6Address(number >> 80 << 80)) if version else ""
