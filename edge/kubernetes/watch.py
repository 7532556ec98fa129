"""Follows the EndpointSlices of a Service: lists them, then watches for changes, and lists them again if necessary."""

import asyncio
import logging
import random
import time
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Protocol

from edge.kubernetes.endpoints import PORT_NAME, ServicePods
from edge.kubernetes.resources import (
    AnyResource,
    ApiError,
    Change,
    EndpointSlice,
    SliceList,
    UnreadableError,
    create_error,
    decode,
)
from edge.model import Address
from edge.net.backoff import Backoff

log = logging.getLogger(__name__)

WATCH_S = 240.0  # ± 10 %; then a new watch starts
STABLE_S = 10.0  # after a watch of this duration, the pauses between attempts are short again
DENIED_S = 60.0  # first pause if a permission is missing, because somebody must grant it
REASONS = ("denied", "expired", "failed", "unreachable", "unreadable")  # of errors
_RETRY_S = (0.5, 60.0)  # shortest and longest pause between attempts


class SlicesApi(Protocol):
    """The part of `edge.kubernetes.api.Api` that is used here."""

    async def slices(self, service: str) -> SliceList:
        """List the EndpointSlices of a Service."""

    def watch(self, service: str, version: str, seconds: int) -> AsyncGenerator[Change]:
        """Watch for changes after `version`."""


@dataclass(eq=False, repr=False)
class SliceWatcher:
    """Updates the pods of a Service. They stay as they are while the API server does not answer."""

    api: SlicesApi  # the API server
    service: str  # the headless Service's name
    pods: ServicePods  # of the Service; updated by this class
    # Called after each change with the addresses that are no longer slices.
    on_change: Callable[[list[Address]], None]

    def __post_init__(self) -> None:
        self._version = ""  # empty: a list is needed
        self._last_warning = ""
        self._is_working = False  # whether the current watch has succeeded so far
        self._backoff = Backoff(*_RETRY_S)
        self._denied_backoff = Backoff(DENIED_S, 5 * DENIED_S)
        self.lists = 0
        self.watches = 0
        self.errors: Counter[str] = Counter()
        self.is_denied = False
        self.progress = asyncio.Event()  # set by each change and each error

    async def run(self) -> None:
        """Follow until cancelled."""
        while True:
            started_at = time.monotonic()
            self._is_working = False
            try:
                await self._follow()
            except ApiError as error:
                pause_s = self._on_error(error)
            else:
                pause_s = self._backoff.pause_s()  # in case the server ends each watch at once
            if self._is_working and time.monotonic() - started_at > STABLE_S:
                self._backoff.reset()
            await asyncio.sleep(pause_s)

    async def _follow(self) -> None:
        """List the slices if necessary, then watch until the watch ends."""
        if not self._version:
            slices = await self.api.slices(self.service)
            self.lists += 1
            self._on_slices(slices.metadata.resource_version, self.pods.replace_all(slices.items or ()))
        self.watches += 1
        seconds = round(random.uniform(0.9, 1.1) * WATCH_S)
        async with aclosing(self.api.watch(self.service, self._version, seconds)) as changes:
            async for change in changes:
                self._apply(change)
                self._on_success()
        self._on_success()

    def _apply(self, change: Change) -> None:
        match change.type:
            case "ERROR":
                raise create_error(500, change.object)
            case "BOOKMARK":
                self._version = decode(change.object, AnyResource).metadata.resource_version
            case "DELETED":
                metadata = decode(change.object, AnyResource).metadata
                self._on_slices(metadata.resource_version, self.pods.remove(metadata.name))
            case "ADDED" | "MODIFIED":
                changed = decode(change.object, EndpointSlice)
                self._on_slices(changed.metadata.resource_version, self.pods.update(changed))

    def _on_slices(self, version: str, gone: list[Address]) -> None:
        self._version = version
        if self.pods.lacks_port:
            self._warn(
                f"Service {self.service} has no port with the name {PORT_NAME}, so it provides no seeds"
            )
        self.on_change(gone)
        self.progress.set()

    def _on_error(self, error: ApiError) -> float:
        """Count and log an error, and return the pause in seconds. A new list follows unless there was no response."""
        self.is_denied = error.is_denied
        self.progress.set()
        if isinstance(error, UnreadableError) or error.status:
            self._version = ""
        if error.is_expired:
            self.errors["expired"] += 1
        elif error.is_denied:
            self.errors["denied"] += 1
            self._warn(
                f"the service account may not list and watch endpointslices.discovery.k8s.io ({error}); "
                "until a Role grants it, seeds come from DNS only"
            )
            return self._denied_backoff.pause_s()
        else:
            no_status = "unreadable" if isinstance(error, UnreadableError) else "unreachable"
            self.errors["failed" if error.status else no_status] += 1
            self._warn(f"EndpointSlices cannot be watched ({error}); trying again")
        return self._backoff.pause_s()

    def _warn(self, text: str) -> None:
        if text != self._last_warning:
            log.warning("kubernetes: %s", text)
            self._last_warning = text

    def _on_success(self) -> None:
        if self._last_warning and not self.pods.lacks_port:
            log.info("kubernetes: EndpointSlices of Service %s are watched again", self.service)
            self._last_warning = ""
        self._is_working = True
        self.is_denied = False
        self._denied_backoff.reset()
