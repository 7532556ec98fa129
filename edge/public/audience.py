"""The viewers of one node together: how many it can serve, which sessions it admits, and their playback quality."""

import random
import time
from collections.abc import Callable
from typing import Any

from aiohttp import web
from msgspec.structs import replace

from edge.cache.cache import EdgeCache
from edge.config import Config
from edge.decide.routing import Place, Router
from edge.decide.safe_load import NodeLimits, SafeLoad, compute_safe_load
from edge.gossip import GossipNode
from edge.model import GossipEvent, Load
from edge.public.cdns import CdnRedirects
from edge.public.geo import Locator
from edge.public.load_shedding import LoadShedder
from edge.public.quality import Located, QualityMonitor, ViewerPlace
from edge.public.sessions import Sessions
from edge.state.traffic import Traffic


class Audience:
    """Safe load, sessions and playback quality of one node.

    Args:
        config: all settings of the node.
        rng: spreads the retries of refused viewers over time.

    Raises:
        ConfigError: settings contradict each other.
    """

    def __init__(
        self,
        config: Config,
        rng: random.Random,
        *,
        node: GossipNode,
        cache: EdgeCache,
        traffic: Traffic,
        load_shedder: LoadShedder,
        locator: Locator,
        router: Router,
        on_event: Callable[[GossipEvent], None],
        cdns: CdnRedirects,
    ) -> None:
        own_place = self._own_place = ViewerPlace(config.node.zone, config.node.isp)
        self._load_shedder, self._traffic = load_shedder, traffic
        self._locator = locator
        self._limits = NodeLimits(
            viewers=config.node.capacity, kbps=config.admission.kbps, lag_s=config.admission.lag_s
        )
        self.safe_load = SafeLoad(config.node.capacity, "streams")
        self.quality = QualityMonitor(
            config.quality, node=node, load_shedder=load_shedder, own_place=own_place, on_event=on_event
        )
        self.sessions = Sessions(
            config.admission,
            rng,
            load_shedder=load_shedder,
            traffic=traffic,
            router=router,
            content=cache.content,
            place_of=self.place,
            cap_kbps=self.quality.cap_kbps,
            cdns=cdns,
        )

    def place(self, request: web.BaseRequest) -> ViewerPlace:
        """Zone and ISP of the viewer; those of this node if they are unknown."""
        return self._with_defaults(self._locator.place(request))

    def with_safe_capacity(self, load: Load, lag_s: float) -> Load:
        """Update the safe load, apply it to admission, and return `load` with it as the capacity."""
        self.safe_load = compute_safe_load(load, lag_s, self._limits)
        self._load_shedder.capacity = self.safe_load.capacity
        return replace(load, capacity=self.safe_load.capacity)

    def status(self) -> dict[str, Any]:
        """Playback quality by place, and the load of this node, for `/v1/quality`."""
        room = {
            "viewers": self._traffic.viewer_count(time.monotonic()),
            "capacity": self.safe_load.capacity,
            "binding": self.safe_load.limited_by,
            "refused": dict(self.sessions.refused),
            "sent_on": self.sessions.redirected,
        }
        return self.quality.status() | {"room": room}

    def on_cmcd_request(self, request: web.BaseRequest) -> None:
        """Evaluate the CMCD data of a request that this process answered."""
        self.quality.on_request(
            request, lambda viewer: Located(self.place(viewer), self._locator.address(viewer))
        )

    def on_cmcd_log(self, query: str, headers: tuple[str, ...], address: str) -> None:
        """Evaluate the CMCD data of a request that nginx answered, from its access log."""
        self.quality.on_log(query, headers, address, self._locate)

    def _locate(self, address: str) -> Located:
        return Located(self._with_defaults(self._locator.place_of_address(address)), address)

    def _with_defaults(self, place: Place) -> ViewerPlace:
        return ViewerPlace(place.zone or self._own_place.zone, place.isp or self._own_place.isp)
