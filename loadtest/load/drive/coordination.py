"""Lets several machines begin at the same moment, and collects their reports on the first one.

Machine 0 listens. Each other machine connects when its workers are ready, and stays connected. Messages are lines of
JSON:

    machine n   {"machine": 3, "run": {…}}              ready, for this run
    machine 0   {"in_s": 2.0, "began_s": 1790000000.1}  all are ready; or {"refused": "why"}
    machine n   its report, at the end
    machine 0   {"taken": true}

There is no authentication: use it only in a network that other machines cannot reach.
"""

import asyncio
import contextlib
import socket
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol, Self

import orjson

from edge.model import ConfigError

READY_S = 300.0  # until all machines are ready; they may have to download an image
LATE_S = 90.0  # for the other reports, after the end of machine 0
_START_IN_S = 2.0  # from the message to the start, so that it reaches all machines before
_RETRY_S = 0.5
_ANSWER_S = 10.0
_REPORT_MAX_BYTES = 16 * 1024 * 1024
_OPTION = "--meet"


class Start(NamedTuple):
    """When to begin."""

    in_s: float
    began_s: float  # Unix seconds, by the clock of machine 0


class Coordinated(Protocol):
    """Either side of the coordination."""

    async def begin(self) -> Start:
        """Wait until all machines are ready."""


@dataclass(frozen=True, slots=True)
class Machine:
    """This machine's number among `of`, the address of machine 0, and the settings that all must share."""

    host: str
    port: int
    index: int
    of: int
    run: Mapping[str, Any]


class Coordinator:
    """Machine 0."""

    def __init__(self, machine: Machine, ready_s: float = READY_S, late_s: float = LATE_S) -> None:
        self._machine, self._ready_s, self._late_s = machine, ready_s, late_s
        self._connected: dict[int, asyncio.StreamWriter] = {}
        self._reports: dict[int, dict[str, Any]] = {}
        self._changed = asyncio.Event()
        self._begun = False
        self._server: asyncio.Server | None = None

    async def __aenter__(self) -> Self:
        port = self._machine.port
        try:
            self._server = await asyncio.start_server(self._serve, port=port, limit=_REPORT_MAX_BYTES)
        except OSError as error:
            raise ConfigError(
                _OPTION, f"cannot listen on port {port}: {error.strerror}", "choose another"
            ) from None
        return self

    async def __aexit__(self, *_: object) -> None:
        assert self._server
        self._server.close()
        for writer in self._connected.values():
            writer.close()

    async def begin(self) -> Start:
        """Wait until all machines are ready, and let them begin; raises ConfigError if not all come."""
        if missing := await self._wait_for(self._connected, self._ready_s):
            numbers = ", ".join(map(str, missing[:8])) + (" and others" if len(missing) > 8 else "")
            problem = f"machines {numbers} of {self._machine.of} did not connect within {self._ready_s:.0f} s"
            raise ConfigError(_OPTION, problem, "start as many as --of says, with --index from 0 on")
        self._begun = True
        start = Start(_START_IN_S, time.time() + _START_IN_S)
        for writer in self._connected.values():
            writer.write(_encode(start._asdict()))
        return start

    async def collect(self, own: dict[str, Any]) -> tuple[list[dict[str, Any]], list[int]]:
        """All reports in order, and the machines whose report did not arrive in time."""
        missing = await self._wait_for(self._reports, self._late_s)
        others = [self._reports[index] for index in sorted(self._reports)]
        for writer in self._connected.values():
            with contextlib.suppress(OSError, TimeoutError):
                await asyncio.wait_for(writer.drain(), _ANSWER_S)
        return [own, *others], missing

    async def _wait_for(self, arrived: Mapping[int, Any], timeout_s: float) -> list[int]:
        """Wait until all other machines are in `arrived`; those that are not."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while len(arrived) < self._machine.of - 1:
                    self._changed.clear()
                    await self._changed.wait()
        return [index for index in range(1, self._machine.of) if index not in arrived]

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        index = 0
        try:
            message = await asyncio.wait_for(_read(reader), _ANSWER_S)
            if problem := self._problem_of(message):
                writer.write(_encode({"refused": problem}))
                writer.close()
                return
            index = message["machine"]
            _keep_alive(writer)
            self._connected[index] = writer
            self._changed.set()
            self._reports[index] = await _read(reader)
            self._changed.set()
            writer.write(_encode({"taken": True}))
        except OSError, ValueError, TimeoutError:
            writer.close()
            if not self._begun:  # it may connect again
                self._connected.pop(index, None)

    def _problem_of(self, message: Mapping[str, Any]) -> str:
        """Why a machine does not belong to this run; empty if it does."""
        index, run = message.get("machine"), message.get("run")
        if not isinstance(index, int) or not 1 <= index < self._machine.of:
            return f"machine {index} is not between 1 and {self._machine.of - 1}"
        if index in self._connected:
            return f"machine {index} is already connected"
        if run != dict(self._machine.run):
            return f"machine {index} has the settings {run}, and machine 0 {dict(self._machine.run)}"
        return ""


class Participant:
    """Any other machine."""

    def __init__(self, machine: Machine, ready_s: float = READY_S, late_s: float = LATE_S) -> None:
        self._machine, self._ready_s, self._late_s = machine, ready_s, late_s
        self._connection: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._connection:
            self._connection[1].close()

    async def begin(self) -> Start:
        """Report to machine 0 and wait for its start; raises ConfigError if it is missing or refuses this machine."""
        machine = self._machine
        try:
            async with asyncio.timeout(self._ready_s):
                reader, writer = self._connection = await self._connect()
                writer.write(_encode({"machine": machine.index, "run": dict(machine.run)}))
                message = await _read(reader)
        except (OSError, ValueError, TimeoutError) as error:
            problem = str(error) or f"no answer within {self._ready_s:.0f} s"
            hint = "start the machine with --index 0 there, and as many as --of says"
            raise ConfigError(_OPTION, f"{machine.host}:{machine.port}: {problem}", hint) from None
        if "refused" in message:
            raise ConfigError(_OPTION, str(message["refused"]), "use the same options on all, except --index")
        return Start(float(message["in_s"]), float(message["began_s"]))

    async def send_report(self, report: Mapping[str, Any]) -> None:
        """Send the report to machine 0; raises ConfigError if it does not accept it."""
        assert self._connection, "call begin first"
        reader, writer = self._connection
        try:
            async with asyncio.timeout(self._late_s):
                writer.write(_encode(report))
                await writer.drain()
                await _read(reader)
        except OSError, ValueError, TimeoutError:
            raise ConfigError(_OPTION, "machine 0 did not accept the report", "see its log") from None

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Try until machine 0 listens."""
        while True:
            try:
                connection = await asyncio.open_connection(self._machine.host, self._machine.port)
            except OSError:
                await asyncio.sleep(_RETRY_S)
            else:
                _keep_alive(connection[1])
                return connection


async def _read(reader: asyncio.StreamReader) -> dict[str, Any]:
    """The next message; raises ValueError if it is invalid, or if the connection was closed."""
    line = await reader.readline()
    if not line.endswith(b"\n"):
        raise ValueError("the connection was closed")
    message = orjson.loads(line)
    if not isinstance(message, dict):
        raise ValueError("the message is no object")
    return message


def _encode(message: Mapping[str, Any]) -> bytes:
    return orjson.dumps(dict(message)) + b"\n"


def _keep_alive(writer: asyncio.StreamWriter) -> None:
    """Detect dead machines, and keep the connection open in routers while it is silent."""
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
