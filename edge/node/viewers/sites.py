"""Tells the locator where the nodes are, and warns of lines in the places file that do not fit them."""

import asyncio
import logging
import time
from collections.abc import Callable

from edge.decide.viewers.sites import Sites
from edge.public.viewers.geo import Locator
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

EVERY_S = 0.5
SETTLE_S = 30.0  # after the last new site, so that zones whose nodes are still joining cause no warning


async def watch_sites(
    view: Callable[[], ClusterView], locator: Locator, on_change: Callable[[], None]
) -> None:
    """Keep the sites of `locator` current until cancelled. Each version of the places file is checked once."""
    changed_at = time.monotonic()
    checked = b""
    while True:
        sites = Sites.of(
            node.member for node in view().nodes if node.load is None or node.load.value.capacity
        )
        if sites != locator.sites:
            changed_at = time.monotonic()
            locator.set_sites(sites)
            on_change()
        if checked != locator.places.digest and time.monotonic() >= changed_at + SETTLE_S:
            checked = locator.places.digest
            for warning in await asyncio.to_thread(locator.warnings, sites, is_whole_cluster=True):
                log.warning("%s", warning)
        await asyncio.sleep(EVERY_S)
