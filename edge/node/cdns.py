"""The other CDNs of a node, as their file says at the moment, and their health."""

import asyncio
import logging
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

import aiohttp
from yarl import URL

from edge.config.cdns import Cdn, parse_cdns
from edge.config.protection import Protection
from edge.config.services import ServiceTable
from edge.decide.routing.cdns import CdnSelector, CdnState
from edge.http_client import create_client
from edge.model import GossipEvent, UrgentEvent
from edge.net.file_watcher import CHECK_EVERY_S, FileWatcher

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.routing.cdn_tokens import CdnSigner

log = logging.getLogger(__name__)

_STEP_S = 0.25  # between two looks at which health checks are due
_JITTER = 0.1
_HEALTHY = range(200, 400)


@dataclass(eq=False, repr=False)
class Cdns:
    """The CDNs, and the keys of their tokens, which are read again when their files change."""

    on_event: Callable[[GossipEvent], None]  # called when a CDN goes up or down
    # Applies the changes of operators (`edge.node.routing.cdn_registry`).
    overlay: Callable[[tuple[Cdn, ...]], tuple[Cdn, ...]] = lambda cdns: cdns

    def __post_init__(self) -> None:
        self.selector = CdnSelector()
        self.services = ServiceTable()  # in the same file
        self.signers: dict[str, CdnSigner] = {}  # by name of the CDN
        self.key_files = FileWatcher()  # counts reloads and failures
        self.configured: tuple[Cdn, ...] = ()

    async def run(self) -> None:
        """Follow changes of the files and check the health of the CDNs, until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._follow_files())
            tasks.create_task(self._check_all())

    def refresh(self) -> None:
        """Use the CDNs as they are configured and changed now."""
        self.selector.replace(self.overlay(self.configured))

    async def _follow_files(self) -> None:
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            await asyncio.to_thread(self.key_files.reload_changed)
            self.refresh()

    def read(self, text: str, where: str, protection: Protection) -> None:
        """Read the `[[cdns]]` in the services file, which is named `where`. `refresh` uses them.

        Raises:
            ConfigError: a CDN is invalid, or its key file cannot be used.
        """
        services = protection.table
        cdns = parse_cdns(text, where, frozenset(service.name for service in services.services))
        key_files = self.key_files.successor()
        signers: dict[str, CdnSigner] = {}

        for cdn in cdns:
            key_files.add([cdn.signing_key_file], partial(_read_key, cdn, signers))
        for warning in filter(None, map(protection.cdn_warning, cdns)):
            log.warning("%s", warning)
        self.configured = cdns
        self.services = services
        self.signers = signers
        self.key_files = key_files

    async def _check_all(self) -> None:
        """Start each health check when it is due."""
        due: dict[str, float] = {}
        # A new connection for each check: an open one may lead to a server that has left this address.
        connector = aiohttp.TCPConnector(force_close=True)
        async with create_client(connector=connector) as http, asyncio.TaskGroup() as tasks:
            while True:
                now = time.monotonic()
                for state in self.selector.states:
                    cdn = state.cdn
                    if cdn.check_path and now >= due.get(cdn.name, 0.0):
                        due[cdn.name] = now + cdn.check_s * random.uniform(1 - _JITTER, 1 + _JITTER)
                        tasks.create_task(self._check(http, state))
                due = {state.cdn.name: due.get(state.cdn.name, 0.0) for state in self.selector.states}
                await asyncio.sleep(_STEP_S)

    async def _check(self, http: aiohttp.ClientSession, state: CdnState) -> None:
        cdn = state.cdn
        was_healthy = state.healthy
        url = URL(cdn.url.rstrip("/") + cdn.check_path, encoded=True)
        timeout = aiohttp.ClientTimeout(total=cdn.check_timeout_s)
        try:
            async with http.get(
                url, timeout=timeout, allow_redirects=False, headers={"User-Agent": "edge"}
            ) as response:
                problem = "" if response.status in _HEALTHY else f"status {response.status}"
        except TimeoutError:
            problem = f"no answer within {cdn.check_timeout_s:g} s"
        except aiohttp.ClientError as error:
            problem = str(error) or type(error).__name__
        state.on_check(healthy=not problem)
        if state.healthy is not was_healthy:
            text = f"CDN {cdn.name} is {'up' if state.healthy else f'down: {problem}'}"
            event_type = GossipEvent if state.healthy else UrgentEvent
            self.on_event(event_type("cdn", cdn.name, text, time.monotonic()))


def _read_key(cdn: Cdn, signers: dict[str, CdnSigner]) -> None:
    from edge.public.routing.cdn_tokens import create_signer  # noqa: PLC0415  # see above

    signers[cdn.name] = create_signer(cdn)
