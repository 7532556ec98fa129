"""Asks nginx once a second how it is: whether and how soon it answers, its connections, and how it is configured."""

import asyncio
import hashlib
import logging
import math
import re
import time
from collections.abc import Mapping

import aiohttp

from edge.config import Config
from edge.config.sizing import CONNECTIONS_HIGH, WORKERS_MAX, NginxSizing
from edge.http_client import create_client
from edge.nginx import modules, protocol

log = logging.getLogger(__name__)

POLL_INTERVAL_S = 1.0
_TIMEOUT = aiohttp.ClientTimeout(total=1.0)
_DROPPED_FOR_S = 5.0
_OTHER_PREFIXES = (
    "nginx was configured with other signing.required_prefixes, so it serves nothing that it has stored: "
    "run `edge nginx --reload`, or `edge nginx-config` again"
)
_COUNTS = re.compile(r"Active connections:\s*(\d+)\D+(\d+) (\d+) (\d+)")
_SIZING = re.compile(r"(\d{1,9}) (\d{1,9}) (\d{1,9}) (\d{1,9})", re.ASCII)


def digest_of_prefixes(config: Config) -> str:
    """Stands for `signing.required_prefixes` in nginx's status."""
    return hashlib.sha256(repr(sorted(config.signing.required_prefixes)).encode()).hexdigest()[:16]


class StubStatus:
    """The latest status of nginx."""

    def __init__(self, config: Config) -> None:
        self._url = f"http://{config.nginx.status_bind}{protocol.STATUS_PATH}"
        self._modules = [
            module for module in modules.SLOWER if module != modules.SEAL or config.may_need_tokens
        ]
        self._signed_digest = digest_of_prefixes(config) if config.signing.required_prefixes else ""
        self.is_up = False
        self.has_other_prefixes = False  # if so, nginx might serve a hit without checking its token
        self.connections = 0  # open ones, including the one of this request
        self.dropped = 0  # connections, since nginx started
        self.requests = 0  # grows with each request, except those for the status
        self._own_requests = 0
        self.services = ""  # the version that nginx knows
        self.secrets = ""  # likewise
        self.rules = ""  # likewise
        self.sizing: NginxSizing | None = None  # None: not known yet
        self.delay_s = 0.0  # of the faster one of its last two answers
        self._last_delay_s = 0.0
        self._dropped_at = -math.inf
        self._warnings: set[str] = set()

    @property
    def lacks_connections(self) -> bool:
        """Whether nginx is at its limit of connections."""
        limit = self.sizing.nginx_workers * self.sizing.connections if self.sizing else math.inf
        return (
            self.connections >= CONNECTIONS_HIGH * limit
            or time.monotonic() < self._dropped_at + _DROPPED_FOR_S
        )

    async def check_prefixes(self) -> None:
        """Set `has_other_prefixes` before `run` begins, if nginx answers."""
        if self._signed_digest:
            async with create_client(timeout=_TIMEOUT) as http:
                await self._update(http)

    async def run(self) -> None:
        """Update the status until cancelled."""
        async with create_client(timeout=_TIMEOUT) as http:
            while True:
                await self._update(http)
                await asyncio.sleep(POLL_INTERVAL_S)

    async def _update(self, http: aiohttp.ClientSession) -> None:
        started_at = time.monotonic()
        try:
            async with http.get(self._url) as response:
                counts = _COUNTS.search(await response.text(errors="replace"))
                if counts:
                    self._read_fields(response.headers)
        except aiohttp.ClientError, TimeoutError:
            counts = None
        delay_s = time.monotonic() - started_at
        self.delay_s = min(delay_s, self._last_delay_s)
        self._last_delay_s = delay_s
        self.is_up = counts is not None
        self.connections = int(counts[1]) if counts else 0
        if counts:
            if (dropped := int(counts[2]) - int(counts[3])) > self.dropped:
                self._dropped_at = started_at
            self._own_requests += 1
            self.dropped = dropped
            self.requests = int(counts[4]) - self._own_requests

    def _read_fields(self, fields: Mapping[str, str]) -> None:
        self.services = fields.get(protocol.SERVICES_VERSION, "")
        self.secrets = fields.get(protocol.SECRETS_VERSION, "")
        self.rules = fields.get(protocol.RULES_VERSION, "")
        found = _SIZING.fullmatch(fields.get(protocol.SIZING, ""))
        self.sizing = (
            NginxSizing(*map(int, found.groups())) if found and 0 < int(found[2]) <= WORKERS_MAX else None
        )
        warnings = {
            f"nginx lacks the module {module}, so {modules.SLOWER[module]}; "
            f"use a build with --with-http_{module}_module"
            for module in self._modules
            if modules.status_header(module) not in fields
        }
        self.has_other_prefixes = self._signed_digest not in ("", fields.get(protocol.SIGNED_PREFIXES))
        if self.has_other_prefixes:
            warnings.add(_OTHER_PREFIXES)
        warnings |= {fields.get(protocol.CAPACITY_WARNING, "")} - {""}
        for warning in sorted(warnings - self._warnings):
            log.warning("%s", warning)
        self._warnings = warnings
