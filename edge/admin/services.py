"""The services of a node with their origins and counters, as JSON. It has no secrets: no passwords, and no files."""

from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from edge.config.services import Service
from edge.decide.origins.choice import OriginPool
from edge.http.services import ServiceIndex


def services_json(node_name: str, services: ServiceIndex, pools: Mapping[str, OriginPool]) -> dict[str, Any]:
    """The body of `GET /v1/services`; `pools` are the origins by name of the service."""
    listed = [
        _settings(service)
        | {"origins": _origins(pools[service.name]), "totals": asdict(services.counters[service.name])}
        for service in services.table.services
    ]
    return {"self": node_name, "services": listed, "others": asdict(services.others) if listed else None}


def service_totals(services: ServiceIndex) -> list[dict[str, Any]]:
    """What the view of the cluster has of each service."""
    return [
        {
            "name": name,
            "requests": counters.requests,
            "hits": counters.hits,
            "served_bytes": counters.served_bytes,
        }
        for name, counters in services.counters.items()
    ]


def _settings(service: Service) -> dict[str, Any]:
    return {name: value for name, value in asdict(service).items() if name != "origins"}


def _origins(pool: OriginPool) -> list[dict[str, Any]]:
    return [
        {
            "url": state.server.name,
            "priority": state.server.priority,
            "weight": state.server.weight,
            "up": pool.is_up(state),
        }
        for state in pool.states
    ]
