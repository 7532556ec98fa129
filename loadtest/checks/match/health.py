"""Whether everything is normal, which alerts fire, and how much memory the nodes use."""

import asyncio
import csv
import json

from loadtest.checks.comparison.processors import read_ticks
from loadtest.checks.match.audience import Audience
from loadtest.checks.match.commands import StepError
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.record import Record
from loadtest.checks.match.topology import CITIES, MONITOR, NODES, PROMETHEUS_PORT, City
from loadtest.checks.match.wheels import CURRENT
from loadtest.checks.soak.sampler import Sampler
from loadtest.load.nodes.network import Host

_NORMAL = {  # the value of each series of these metrics
    "edge_nginx_up": 1,
    "edge_origin_up": 1,
    "edge_partition_lost": 0,
    "edge_monsoon_level": 0,
    "edge_rerouted_ratio": 0,
    "edge_viewers_capped": 0,
}
_AWAY_MAX = 0.25  # players avoid a zone for minutes after an error there
_SAMPLE_EVERY_S = 5.0


async def check_normal(deployment: Deployment, audience: Audience) -> None:
    """Raises StepError with the first thing that is not as it is without faults."""
    if alerts := await _firing_alerts(deployment):
        raise StepError(f"{alerts[0]['alertname']} fires")
    if audience.share_away > _AWAY_MAX:
        raise StepError(f"{audience.share_away:.0%} of the viewers are in the other zone")
    for host in NODES:
        await _check_node(deployment, host)
    for city in CITIES:
        await _check_balancers(deployment, city)
    if (machine := deployment.machines[NODES[0]]).version == CURRENT:
        await machine.ask("edge doctor")


async def observe(deployment: Deployment, record: Record, sampler: Sampler) -> None:
    """Note alerts, memory and processor time, until this is cancelled. Few incidents justify a page."""
    while True:
        before = read_ticks()
        await asyncio.sleep(_SAMPLE_EVERY_S)
        record.note_machine(before, read_ticks())
        for host in NODES:
            if pid := deployment.machines[host].main_pid("system.slice/edge.service"):
                sampler.add(host.name, pid, {})
        try:
            alerts = await _firing_alerts(deployment)
        except StepError as error:
            record.add_problem(str(error))
            continue
        for labels in alerts:
            record.period.alerts.add(labels["alertname"])
            if labels["severity"] == "critical" and labels["alertname"] not in record.period.due_pages:
                record.add_problem(f"{labels['alertname']} pages the operator")


async def _firing_alerts(deployment: Deployment) -> list[dict[str, str]]:
    answer = json.loads(await deployment.get(MONITOR, "/api/v1/alerts", PROMETHEUS_PORT))
    return [alert["labels"] for alert in answer["data"]["alerts"] if alert["state"] == "firing"]


async def _check_node(deployment: Deployment, host: Host) -> None:
    await deployment.get(host, "/readyz")
    view = json.loads(await deployment.get(host, "/v1/view"))
    if (alive := sum(member["status"] == "alive" for member in view["members"])) != len(NODES):
        raise StepError(f"{host.name} sees {alive} nodes alive")
    if view["viewers"]["level"] != "ok":
        raise StepError(f"{host.name} says of the viewers: {view['viewers']}")
    for line in (await deployment.get(host, "/metrics")).splitlines():
        series, _, value = line.rpartition(" ")
        name = series.partition("{")[0]
        if name in _NORMAL and float(value) != _NORMAL[name]:
            raise StepError(f"{host.name} has {line}")


async def _check_balancers(deployment: Deployment, city: City) -> None:
    for host in city.balancers:
        machine = deployment.machines[host]
        for floating, owner in zip(city.floating, city.balancers, strict=False):
            has_address = bool(await machine.ask(f"ip address show to {floating.address}"))
            if has_address != (host == owner):
                raise StepError(f"{host.name} {'has' if has_address else 'lacks'} {floating.address}")
        statistics = await machine.ask("curl --silent --show-error --max-time 3 '127.0.0.1:8404/stats;csv'")
        for row in csv.DictReader(statistics.splitlines()):
            if row["check_status"] and row["status"] != "UP":
                raise StepError(f"{host.name} has {row['svname']} as {row['status']}")
