"""The systems that are compared."""

from collections.abc import Mapping
from typing import NamedTuple


class System(NamedTuple):
    """What runs on the cache hosts."""

    name: str
    edge_settings: Mapping[str, str] | None  # that differ from the defaults; None: plain nginx
    is_tuned: bool = True  # whether its hosts have the settings of `edge tune-tcp`
    knows_link: bool = False  # whether its operator has told it the bandwidth of each zone

    @property
    def cores(self) -> float:
        """What a run needs with its viewers: twice the mean that it uses, since all get a segment at once."""
        return 1.0 if self.edge_settings is None else 2.0


BASELINE = System("baseline", None, is_tuned=False)
TUNED = System("baseline-tuned", None)
OVERFLOW = System("baseline-overflow", None, knows_link=True)
EDGE = System("edge", {})
TOLD = System("edge-told", {}, knows_link=True)
NO_PREWARM = System("edge-no-prewarm", {"prewarm.enabled": "false"})
NO_MONSOON = System("edge-no-monsoon", {"monsoon.enabled": "false"})
SYSTEMS = {
    one.name: one
    for one in (
        BASELINE,
        TUNED,
        OVERFLOW,
        EDGE,
        TOLD,
        NO_PREWARM,
        NO_MONSOON,
    )
}
DEFAULT_SYSTEMS = (BASELINE.name, TUNED.name, EDGE.name)
PEAK_SYSTEMS = (*DEFAULT_SYSTEMS, OVERFLOW.name)
