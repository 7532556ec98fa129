"""Incidents of the balancers."""

import asyncio
import json
import time
from functools import partial

from loadtest.checks.comparison.topology import STREAM_PATH
from loadtest.checks.match.commands import expect, retry
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.machine import Machine
from loadtest.checks.match.scene import Scene
from loadtest.checks.match.topology import CITIES, City

_SHOWN_S = 10.0
_CACHED_S = 22.0  # for which the viewers' resolver, and then their client, keep an answer of DNS
_COUNTED_S = 6.0
_VIEWER_BYTES = 100_000  # far more than probes and checks get in that time
_PAGE = "EdgeZoneAddressDead"


async def lose_active_balancer(scene: Scene) -> None:
    """Both balancers of the first city carry viewers, until one loses power."""
    machines = [scene.deployment.machines[host] for host in CITIES[0].balancers]
    before = [await _sent_bytes(machine) for machine in machines]
    await asyncio.sleep(_COUNTED_S)
    for machine, earlier in zip(machines, before, strict=True):
        sent = await _sent_bytes(machine) - earlier
        scene.record.add_note(f"{machine.host.name} sends {sent / _COUNTED_S / 125_000:.1f} Mb/s")
        expect(sent > _VIEWER_BYTES, f"{machine.host.name} carries no viewers")
    await machines[1].cut_power()
    await asyncio.sleep(scene.lasts_s)
    await machines[1].boot()


async def kill_zone_address(scene: Scene) -> None:
    """HAProxy is dead on all hosts of the second city. Its present viewers may suffer, but no later ones."""
    deployment = scene.deployment
    other, city = CITIES
    machines = [deployment.machines[host] for host in city.balancers]
    scene.record.period.due_pages.add(_PAGE)
    scene.audience.excuse(city, _SHOWN_S + _CACHED_S)
    began = time.monotonic()
    await asyncio.gather(*(machine.run("systemctl stop haproxy") for machine in machines))
    try:
        await retry(partial(_check_avoided, deployment, city, other), 0.2)
        shown_s = time.monotonic() - began
        scene.record.add_note(f"shown and avoided after {shown_s:.1f} s")
        expect(shown_s <= _SHOWN_S, f"the dead zone has shown only after {shown_s:.1f} s")
        observer = deployment.machines[other.nodes[0]]
        expect("is dead at" in await observer.run("edge top --once"), "`edge top` shows no fault")
        expect("is dead at" in await observer.run("! edge doctor"), "`edge doctor` shows no fault")
        await asyncio.sleep(began + _SHOWN_S + _CACHED_S - time.monotonic())
        await scene.audience.log_in_again()
        await retry(partial(_check_paged, scene))
        hosts = scene.audience.hosts_of(city)
        expect(
            other.zone_name in hosts and city.zone_name not in hosts,
            f"new viewers of {city.name} are at {hosts}",
        )
    finally:
        await asyncio.gather(*(machine.run("systemctl start haproxy") for machine in machines))


async def _check_avoided(deployment: Deployment, city: City, other: City) -> None:
    """Each node must show the fault, and lead the city's viewers elsewhere by routing and by DNS."""
    address = city.viewers.address
    for host in (*other.nodes, *city.nodes):
        view = json.loads(await deployment.get(host, "/v1/view"))
        has_event = any(
            event["kind"] == "zone-address" and "dead" in event["text"] for event in view["events"]
        )
        expect(has_event and view["viewers"]["level"] == "critical", f"{host.name} shows no fault")
        route = json.loads(await deployment.get(host, f"/v1/route?path={STREAM_PATH}&address={address}"))
        expect(other.zone_name in route["answer"]["url"], f"{host.name} routes to {route['answer']}")
        names = json.loads(await deployment.get(host, f"/v1/dns?address={address}"))
        expect(names["answer"]["zone"] == other.name, f"{host.name} has {names['answer']} in DNS")


async def _check_paged(scene: Scene) -> None:
    expect(_PAGE in scene.record.period.alerts, f"{_PAGE} does not fire")


async def _sent_bytes(machine: Machine) -> int:
    text = await machine.ask("curl --silent --show-error --max-time 3 127.0.0.1:8404/metrics")
    (line,) = (
        line
        for line in text.splitlines()
        if line.startswith('haproxy_frontend_bytes_out_total{proxy="viewers"')
    )
    return int(line.split()[-1])
