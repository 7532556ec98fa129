"""Several machines begin together, and machine 0 gets all reports."""

import asyncio
import time

import pytest

from edge.demo.reserved_ports import reserve_port
from edge.model import ConfigError
from loadtest.load.drive.coordination import Coordinator, Machine, Participant


@pytest.fixture
def port():
    return reserve_port()


def machine(index, port, of=3, seed=1):
    return Machine("127.0.0.1", port, index, of, {"scenario": "s", "seed": seed})


async def participate(participant):
    """The run of another machine; when it began."""
    async with participant:
        start = await participant.begin()
        at = time.monotonic() + start.in_s
        await participant.send_report({"began_s": start.began_s})
        return at


async def test_all_begin_together_and_machine_0_gets_all_reports(port):
    early = asyncio.create_task(participate(Participant(machine(2, port))))  # before machine 0 listens
    await asyncio.sleep(0.1)
    async with Coordinator(machine(0, port)) as coordinator:
        late = asyncio.create_task(participate(Participant(machine(1, port))))
        start = await coordinator.begin()
        at = time.monotonic() + start.in_s
        reports, missing = await coordinator.collect({"began_s": start.began_s})
        starts = [at, await early, await late]
    assert reports == [{"began_s": start.began_s}] * 3
    assert missing == []
    assert max(starts) - min(starts) < 0.5


async def test_missing_machine_is_named(port):
    async with Coordinator(machine(0, port), ready_s=0.3) as coordinator:
        other = asyncio.create_task(participate(Participant(machine(1, port), ready_s=2)))
        with pytest.raises(ConfigError, match="machines 2 of 3 did not connect within 0 s"):
            await coordinator.begin()
    with pytest.raises(ConfigError, match="connection was closed"):
        await other


async def test_machine_that_dies_during_the_run_is_named(port):
    async with (
        Coordinator(machine(0, port, of=2), late_s=0.3) as coordinator,
        Participant(machine(1, port, of=2)) as other,
    ):
        await asyncio.gather(coordinator.begin(), other.begin())
        await other.__aexit__(None, None, None)
        assert await coordinator.collect({"own": 1}) == ([{"own": 1}], [1])


@pytest.mark.parametrize(
    ("index", "seed", "message"), [(3, 1, "machine 3 is not between 1 and 2"), (1, 2, "has the settings")]
)
async def test_machine_of_another_run_is_refused(port, index, seed, message):
    async with Coordinator(machine(0, port)):
        with pytest.raises(ConfigError, match=message):
            await participate(Participant(machine(index, port, seed=seed)))


@pytest.mark.parametrize("data", [b"GET / HTTP/1.1\r\n\r\n", b"[]\n", b"{}\n", b"\xff\n", b""])
async def test_invalid_connection_changes_nothing(port, data):
    async with Coordinator(machine(0, port, of=2)) as coordinator:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(data)
        writer.write_eof()
        await reader.read()
        other = asyncio.create_task(participate(Participant(machine(1, port, of=2))))
        await coordinator.begin()
        assert (await coordinator.collect({}))[1] == []
        await other
        writer.close()


async def test_missing_machine_0_is_an_error(port):
    with pytest.raises(ConfigError, match="no answer within 0 s"):
        await participate(Participant(machine(1, port), ready_s=0.2))
