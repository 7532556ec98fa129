"""Tells the locator where the nodes are, and warns of lines in the places file that do not fit them.

The sites are the zones, regions and providers that have nodes for viewers. The locator maps each viewer to them. The
places file is the operator's table of networks and their zones.
"""

import asyncio
import logging
import time
from collections.abc import Callable

from edge.decide.viewers.sites import Sites
from edge.public.viewers.geo import Locator
from edge.state.view import ClusterView, NodeView

log = logging.getLogger(__name__)

EVERY_S = 0.5
SETTLE_S = 30.0  # after the last change of sites, so that zones whose nodes are joining cause no warning


async def watch_sites(
    view: Callable[[], ClusterView], locator: Locator, on_change: Callable[[], None]
) -> None:
    """Keep the sites of `locator` current until cancelled, and call `on_change` after each change.

    Each version of the places file is checked once, as soon as the sites have not changed for `SETTLE_S`.
    """
    changed_at = time.monotonic()
    checked_digest = b""  # of the version of the places file that was last checked
    while True:
        sites = Sites.of(node.member for node in view().nodes if _may_take_viewers(node))
        if sites != locator.sites:
            changed_at = time.monotonic()
            locator.set_sites(sites)
            on_change()
        if checked_digest != locator.places.digest and time.monotonic() >= changed_at + SETTLE_S:
            checked_digest = locator.places.digest
            for warning in await asyncio.to_thread(locator.warnings, sites, is_whole_cluster=True):
                log.warning("%s", warning)
        await asyncio.sleep(EVERY_S)


def _may_take_viewers(node: NodeView) -> bool:
    """False only for a node that reports a capacity of 0. It takes no viewers, so none must be located there."""
    return node.load is None or bool(node.load.value.capacity)
