"""Creates Events for this node's pod, e.g. about partitions and name conflicts. `kubectl describe pod` shows them."""

import asyncio
import logging
import secrets
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Literal

from edge.kubernetes.resources import ApiError
from edge.net.backoff import Backoff
from edge.net.tasks import wait_at_most
from edge.state.token_bucket import TokenBucket

log = logging.getLogger(__name__)

QUEUE_MAX = 32
BURST = 25  # as for Kubernetes' own components
INTERVAL_S = 30.0  # between Events after a burst: the API server stores each Event for an hour
AGE_MAX_S = 600.0  # older Events are dropped
RETRY_S = (1.0, 60.0)  # shortest and longest pause between attempts
_MESSAGE_MAX = 1024  # characters, a limit of the API
_POD_NAME_MAX = 200  # characters of the pod's name in the Event's name, which may have 253

EventType = Literal["Normal", "Warning"]


@dataclass(frozen=True, slots=True)
class Pod:
    """The pod to which Events refer."""

    name: str
    namespace: str
    uid: str = ""  # without it, `kubectl describe pod` does not show the Events
    machine: str = ""  # the Kubernetes node that it runs on


@dataclass(eq=False, repr=False)
class EventWriter:
    """Queues Events, and sends them in the background."""

    # Creates an Event with the API server; raises `ApiError`.
    create: Callable[[dict[str, Any]], Awaitable[None]]
    pod: Callable[[], Pod]  # returns the pod as it is known when an Event is sent

    def __post_init__(self) -> None:
        self._queue: asyncio.Queue[tuple[float, dict[str, Any]]] = asyncio.Queue(QUEUE_MAX)
        self._bucket = TokenBucket(1 / INTERVAL_S, BURST, time.monotonic())
        self._last_warning = ""
        self.written = 0
        self.dropped = 0

    def write(self, reason: str, message: str, type: EventType = "Normal") -> None:
        """Queue an Event. If the queue is full, the oldest one is dropped.

        `reason` is a word in UpperCamelCase, and `message` a sentence. A "Warning" is for an operator to look at.
        """
        if self._queue.full():
            self._queue.get_nowait()
            self._count(dropped=True)
        timestamp = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        content = {"reason": reason, "message": message[:_MESSAGE_MAX], "type": type}
        self._queue.put_nowait(
            (
                time.monotonic(),
                content | {"firstTimestamp": timestamp, "lastTimestamp": timestamp, "count": 1},
            )
        )

    async def run(self) -> None:
        """Send queued Events until cancelled."""
        while True:
            queued_at, content = await self._queue.get()
            wait_s = self._bucket.wait_s(time.monotonic())
            self._bucket.spend(1)
            await asyncio.sleep(wait_s)
            self._count(dropped=not await self._send(queued_at, content))

    async def flush(self, within_s: float) -> None:
        """Wait until all Events are sent or dropped, for up to `within_s`."""
        await wait_at_most(within_s, self._queue.join())

    def _count(self, *, dropped: bool) -> None:
        self._queue.task_done()
        self.dropped += dropped
        self.written += not dropped

    async def _send(self, queued_at: float, content: dict[str, Any]) -> bool:
        """Retry until the Event is created, rejected or too old. Return whether it was created."""
        backoff = Backoff(*RETRY_S)
        while time.monotonic() - queued_at < AGE_MAX_S:
            try:
                await self.create(self._build_event(content))
            except ApiError as error:
                self._warn(error)
                if 400 <= error.status < 500 and error.status != 429:  # retrying would not help
                    return False
                await asyncio.sleep(backoff.pause_s())
            else:
                self._last_warning = ""
                return True
        return False

    def _warn(self, error: ApiError) -> None:
        hint = "; grant the service account `create` on `events`" if error.is_denied else ""
        if (text := f"an Event for the pod cannot be created{hint} ({error})") != self._last_warning:
            log.warning("kubernetes: %s", text)
            self._last_warning = text

    def _build_event(self, content: dict[str, Any]) -> dict[str, Any]:
        pod = self.pod()
        involved = {"apiVersion": "v1", "kind": "Pod", "name": pod.name, "namespace": pod.namespace}
        return content | {
            "metadata": {
                "name": f"{pod.name[:_POD_NAME_MAX]}.{secrets.token_hex(8)}",
                "namespace": pod.namespace,
            },
            "involvedObject": involved | ({"uid": pod.uid} if pod.uid else {}),
            "source": {"component": "edge"} | ({"host": pod.machine} if pod.machine else {}),
            "reportingComponent": "edge",
            "reportingInstance": pod.name,
        }
