"""How fast an event spreads in theory: the SIR model of epidemics, with the delays of the network.

A node that received the event sends it `send_limit` times, then stops: susceptible, infective, removed. The model is
the renewal equation of an epidemic, solved step by step. If i(t) is the share of nodes that send at a time, f(t) the
share that receives the event then, and d a delay of the network, then

    λ(t) = Σ share(d) · (burst · f(t-d) + push rate · i(t-d))

datagrams with the event reach a node a second, and a node without the event receives none with probability e^-λ. Pull
requests leave at regular intervals, so we divide the nodes into groups by the time of their next request.

Sources:
    A. Demers et al., Epidemic Algorithms for Replicated Database Maintenance, 1987 (push and pull).
    O. Diekmann, J. A. P. Heesterbeek, Mathematical Epidemiology of Infectious Diseases, 2000 (renewal equation).
"""

import math
from dataclasses import dataclass

from loadtest.simulations.epidemic.simulation import Setting
from loadtest.simulations.gossip.cities import one_way_delay_s, places
from loadtest.simulations.gossip.network import LinkQuality

Delays = tuple[tuple[float, float], ...]  # seconds, share of all pairs of nodes
STEP_S = 0.00025  # below half of the shortest delay
_JITTERS = (1 / 6, 1 / 2, 5 / 6)  # three equal parts stand for the uniform jitter
_END = 1e-9  # share of nodes that send, or that lack the event, at which the spread is over


@dataclass(frozen=True, slots=True)
class Curve:
    """Share of the nodes that have the event, every `STEP_S` from its creation."""

    shares: tuple[float, ...]

    def at(self, seconds: float) -> float:
        """The share at a time; before the start and after the end, that at the start or end."""
        position = min(max(0.0, seconds / STEP_S), len(self.shares) - 1.0)
        low = min(int(position), len(self.shares) - 2)
        return self.shares[low] + (position - low) * (self.shares[low + 1] - self.shares[low])

    def time_s(self, share: float) -> float | None:
        """When this share has the event; None if it never does."""
        for index, known in enumerate(self.shares):
            if known >= share:
                before = self.shares[index - 1] if index else known
                back = (known - share) / (known - before) if known > before else 0.0
                return (index - back) * STEP_S
        return None


@dataclass(frozen=True, slots=True)
class Model:
    """What the theory depends on."""

    nodes: int
    push_per_s: float  # contacts in which a node sends the event
    pull_per_s: float  # contacts in which a node requests events, at regular intervals
    burst: int  # peers to which a node forwards the event immediately
    send_limit: int  # how often a node sends the event in all
    loss: float
    delays: Delays

    @property
    def sends_per_s(self) -> float:
        """How often an infective node sends the event; it answers only requests that arrive."""
        return self.push_per_s + self.pull_per_s * (1 - self.loss)


def model_of(setting: Setting) -> Model:
    """The model of a simulated setting; no parameter is fitted to a run.

    In production (`eager`) probes and their acknowledgements carry the event, too: one of each a probe period.
    """
    config = setting.config
    contacts_per_s = config.fanout / config.tick_min_s
    probes_per_s = 2 / config.probe_period_s if setting.mode == "eager" else 0.0
    return Model(
        nodes=setting.nodes,
        push_per_s=0.0 if config.exchange == "pull" else contacts_per_s + probes_per_s,
        pull_per_s=0.0 if config.exchange == "push" else contacts_per_s,
        burst=config.eager_fanout,
        send_limit=setting.send_limit,
        loss=setting.loss,
        delays=_delays(setting.nodes),
    )


def _delays(nodes: int) -> Delays:
    """Delays between two random nodes of the latency model, jitter included."""
    weights: dict[str, float] = {}
    cities = {place.city: place for place in places(nodes)}
    for place in places(nodes):
        weights[place.city] = weights.get(place.city, 0.0) + 1 / nodes
    shares: dict[float, float] = {}
    for a, one in cities.items():
        for b, other in cities.items():
            for jitter in _JITTERS:
                delay_s = one_way_delay_s(one, other) * (1 + LinkQuality().jitter * jitter)
                shares[delay_s] = shares.get(delay_s, 0.0) + weights[a] * weights[b] / len(_JITTERS)
    return tuple(sorted(shares.items()))


def expected_spread(model: Model) -> Curve:
    """Solve the renewal equation."""
    lacking = [1 - 1 / model.nodes] * (round(1 / model.pull_per_s / STEP_S) if model.pull_per_s else 1)
    arrives = 1 - model.loss
    delays = [(max(1, round(delay_s / STEP_S)), share) for delay_s, share in model.delays]
    senders = _Senders(model)
    shares = [1 / model.nodes]
    while senders.active(delays[-1][0]) and shares[-1] < 1 - _END:
        now, before = len(shares), _mean(lacking)
        forwarded = sum(share * senders.received[now - delay] for delay, share in delays if delay <= now)
        sending = sum(share * senders.sending[now - delay] for delay, share in delays if delay <= now)
        missed = math.exp(-arrives * (model.burst * forwarded + model.push_per_s * STEP_S * sending))
        lacking = [share * missed for share in lacking]
        pushed = before - _mean(lacking)
        if model.pull_per_s:
            lacking[now % len(lacking)] *= 1 - arrives**2 * sending
        after = _mean(lacking)
        senders.add_step(pushed, before - after - pushed)
        shares.append(1 - after)
    return Curve(tuple(shares))


class _Senders:
    """The share of nodes that send the event at each step: each does until it has reached its limit.

    In push-pull a node that received the event in a request answers with the same event, so it has one send less left.
    """

    def __init__(self, model: Model) -> None:
        left = max(0, model.send_limit - model.burst)
        both = bool(model.push_per_s and model.pull_per_s)
        self._steps = round(left / model.sends_per_s / STEP_S)
        self._steps_pushed = round(max(0, left - both) / model.sends_per_s / STEP_S)
        self._pushed = [0.0]
        self._pulled = [1 / model.nodes]
        self.received = [1 / model.nodes]  # share of the nodes that receives the event at each step
        self.sending = [1 / model.nodes if self._steps else 0.0]

    def add_step(self, pushed: float, pulled: float) -> None:
        """Add the shares of nodes that received the event by push and by pull."""
        self._pushed.append(pushed)
        self._pulled.append(pulled)
        self.received.append(pushed + pulled)
        now, total = len(self.sending), self.sending[-1] + pushed + pulled
        if now >= self._steps:
            total -= self._pulled[now - self._steps]
        if now >= self._steps_pushed:
            total -= self._pushed[now - self._steps_pushed]
        self.sending.append(max(0.0, total))

    def active(self, longest_delay: int) -> bool:
        """Whether a datagram with the event may still be on its way."""
        recent = slice(-longest_delay - 1, None)
        return max(self.sending[recent]) > _END or sum(self.received[recent]) > _END


def _mean(values: list[float]) -> float:
    return sum(values) / len(values)
