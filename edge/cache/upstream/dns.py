"""Follows a server whose name moves to another address, also while the old machine keeps its connections open."""

import asyncio
import math
import socket
from collections import deque
from dataclasses import dataclass, field

import aiohttp
from aiohttp.abc import AbstractResolver, ResolveResult
from aiohttp.connector import Connection
from aiohttp.tracing import Trace
from yarl import URL

TTL_S = 60.0  # so that slow DNS servers do not delay fills
_IDLE_S = 55.0  # of a connection; many servers and load balancers close it after 60 s
LOOKUP_PAUSE_S = 1.0  # between the lookups that failures of one server cause
LOOKUP_WAIT_S = 0.25  # after this, new connections use the known addresses
_NAMES_MAX = 1000  # redirects may lead to any host
_FORMER_MAX = 256  # some names have other addresses in each answer


@dataclass(slots=True)
class _Name:
    """What is known about a host and port. Times are those of the event loop."""

    host: str
    port: int
    addresses: deque[ResolveResult] = field(default_factory=deque)
    former: list[str] = field(default_factory=list)  # addresses that it no longer has, the latest first
    lookup: asyncio.Task[Exception | None] | None = None  # while one runs
    wait_until: float = -math.inf  # for that lookup
    expires_at: float = -math.inf
    paused_until: float = -math.inf

    def set_addresses(self, addresses: list[ResolveResult]) -> None:
        current = {address["host"] for address in addresses}
        earlier = [address["host"] for address in self.addresses] + self.former
        self.former = [address for address in earlier if address not in current][:_FORMER_MAX]
        self.addresses = deque(addresses)


class CachingResolver(AbstractResolver):
    """Keeps the addresses of each name until a lookup gives others. One lookup of a name runs at a time."""

    def __init__(self) -> None:
        self._resolver = aiohttp.DefaultResolver()
        self._loop = asyncio.get_running_loop()
        self._names: dict[tuple[str | None, int | None], _Name] = {}  # the least recently used first
        self._lookups: set[asyncio.Task[Exception | None]] = set()

    async def resolve(
        self,
        host: str,
        port: int = 0,
        family: socket.AddressFamily = socket.AF_UNSPEC,  # noqa: ARG002 - the connector asks for all
    ) -> list[ResolveResult]:
        """The addresses for a new connection. They take turns at being the first.

        Raises:
            OSError: the lookup failed, and no earlier one has succeeded.
        """
        name = self._names[host, port] = self._names.pop((host, port), _Name(host, port))
        if len(self._names) > _NAMES_MAX:
            del self._names[next(iter(self._names))]
        if not name.addresses:
            if error := await asyncio.shield(self._start_lookup(name)):
                raise error
        elif name.lookup or self._loop.time() >= name.expires_at:
            lookup = self._start_lookup(name)
            if (wait_s := name.wait_until - self._loop.time()) > 0:
                await asyncio.wait((lookup,), timeout=wait_s)
        addresses = list(name.addresses)
        name.addresses.rotate(-1)
        return addresses

    def look_up_again(self, url: URL) -> None:
        """Start a lookup of a known name, at most once in `LOOKUP_PAUSE_S`."""
        name = self._names.get((url.raw_host, url.port))
        if name and name.addresses and self._loop.time() >= name.paused_until:
            name.paused_until = self._loop.time() + LOOKUP_PAUSE_S
            self._start_lookup(name)

    def former_addresses(self, url: URL) -> list[str]:
        """The addresses that the host of `url` had, and no longer has."""
        name = self._names.get((url.raw_host, url.port))
        return name.former if name else []

    async def close(self) -> None:
        """Cancel all lookups."""
        self._names.clear()
        for lookup in self._lookups:
            lookup.cancel()
        await asyncio.gather(*self._lookups, return_exceptions=True)
        await self._resolver.close()

    def _start_lookup(self, name: _Name) -> asyncio.Task[Exception | None]:
        if name.lookup is None:
            name.wait_until = self._loop.time() + LOOKUP_WAIT_S
            name.lookup = asyncio.create_task(self._look_up(name))
            self._lookups.add(name.lookup)
            name.lookup.add_done_callback(self._lookups.discard)
        return name.lookup

    async def _look_up(self, name: _Name) -> Exception | None:
        """Update the addresses. An error is returned and not raised, because often nobody waits for it."""
        try:
            addresses = await self._resolver.resolve(name.host, name.port, socket.AF_UNSPEC)
        except (OSError, UnicodeError) as error:
            name.expires_at = self._loop.time() + LOOKUP_PAUSE_S
            return error
        finally:
            name.lookup = None
        if not addresses:
            name.expires_at = self._loop.time() + LOOKUP_PAUSE_S
            return OSError(f"{name.host} has no usable address")
        name.set_addresses(addresses)
        name.expires_at = self._loop.time() + TTL_S
        return None


class FollowingConnector(aiohttp.TCPConnector):
    """A pool without a limit, which sends no further request to an address that a name no longer has."""

    def __init__(self, resolver: CachingResolver) -> None:
        super().__init__(limit=0, resolver=resolver, use_dns_cache=False, keepalive_timeout=_IDLE_S)
        self._former_addresses = resolver.former_addresses

    async def connect(
        self,
        req: aiohttp.ClientRequest,
        traces: list[Trace],
        timeout: aiohttp.ClientTimeout,
    ) -> Connection:
        """An idle or a new connection. Idle ones to former addresses are closed; those in use are not touched."""
        while True:
            connection = await super().connect(req, traces, timeout)
            former = self._former_addresses(req.url)
            transport = connection.transport
            peer = transport.get_extra_info("peername") if former and transport else None
            if not peer or peer[0] not in former:
                return connection
            connection.close()
