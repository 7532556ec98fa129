"""Freezes the encoder of the demo's primary origin."""

import asyncio
import contextlib

import aiohttp

from edge.demo.cluster import http_session
from edge.net.tasks import cancel_and_wait

_RENEW_S = 1.0
_FREEZE_S = 60.0  # far longer than the pauses of a busy machine


class EncoderSwitch:
    """Sets the fault `frozen` of the origin at `url`, and repeats it, because a restarted origin has forgotten it."""

    def __init__(self, url: str) -> None:
        self._url = url + "/_origin/fault"
        self._is_frozen = False
        self._changed = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    def set_frozen(self, is_frozen: bool) -> None:
        """Freeze the encoder, or let it run again."""
        if is_frozen != self._is_frozen:
            self._is_frozen = is_frozen
            self._changed.set()
            self._task = self._task or asyncio.create_task(self._run())

    async def close(self) -> None:
        """Send no more requests."""
        await cancel_and_wait(self._task)

    async def _run(self) -> None:
        async with http_session() as session:
            while True:
                self._changed.clear()
                fault = {"mode": "frozen" if self._is_frozen else "ok", "for_s": _FREEZE_S}
                repeat_s: float | None = _RENEW_S
                with contextlib.suppress(aiohttp.ClientError, TimeoutError):
                    async with session.post(self._url, json=fault, raise_for_status=True):
                        repeat_s = _RENEW_S if self._is_frozen else None
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(repeat_s):
                        await self._changed.wait()
