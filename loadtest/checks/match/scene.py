"""What an incident is, and what it acts on."""

from collections.abc import Awaitable, Callable
from typing import NamedTuple

from loadtest.checks.match.audience import Audience
from loadtest.checks.match.browser import Browser
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.machine import Machine
from loadtest.checks.match.record import Record
from loadtest.checks.match.topology import City
from loadtest.load.nodes.network import Host


class Scene(NamedTuple):
    """What an incident acts on."""

    deployment: Deployment
    audience: Audience
    browser: Browser
    record: Record
    city: City
    host: Host  # a node of that city
    lasts_s: float  # until a fault is repaired

    @property
    def node(self) -> Machine:
        """The machine of `host`."""
        return self.deployment.machines[self.host]


class Incident(NamedTuple):
    """A fault or a procedure. `run` returns after the repair, or raises StepError."""

    title: str  # with {node} and {city}
    run: Callable[[Scene], Awaitable[None]]
