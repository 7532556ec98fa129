"""Where nginx sends viewers while this process hangs.

This process writes the URL of another node to a file every second. If the file gets old, the script that runs nginx
(`nginx.sh` in the chart) gives that URL to nginx, and takes it back later.
"""

import asyncio
import logging
import os
import re
from collections.abc import Callable

from edge.decide.rendezvous import rank_nodes
from edge.nginx.shared_folder import SharedFolder
from edge.state.view import ClusterView

log = logging.getLogger(__name__)

EVERY_S = 1.0
# It is copied into nginx's configuration.
_SAFE_URL = re.compile(r"https?://[A-Za-z0-9._:\[\]-]+(/[A-Za-z0-9._~/-]*)?")


class Heartbeat:
    """Writes the file. `other_node` gives the URL of another node for this node's viewers; empty if there is none."""

    def __init__(self, folder: SharedFolder, other_node: Callable[[], str]) -> None:
        self._path = folder.root / "heartbeat"
        self._other_node = other_node

    async def run(self) -> None:
        """Write it until cancelled."""
        failed = False
        while True:
            url = self._other_node()
            try:
                await asyncio.to_thread(self.write, url if _SAFE_URL.fullmatch(url) else "")
                failed = False
            except OSError as error:
                if not failed:
                    log.warning("%s cannot be written: %s", self._path, error.strerror)
                failed = True
            await asyncio.sleep(EVERY_S)

    def write(self, url: str) -> None:
        """Replace the file. If the disk is full, keep the previous URL and renew only the time: this process runs."""
        new = self._path.with_suffix(".new")
        try:
            new.write_text(url, encoding="ascii")
            new.replace(self._path)
        except OSError:
            os.utime(self._path)


def neighbour_url(view: ClusterView) -> str:
    """The URL of the node that takes this node's viewers if this one hangs; empty if there is none.

    It is a near one, and the same as long as that takes viewers. A node with the same zone address needs no redirect.
    """
    me = view.me
    if me is None:
        return ""
    others = rank_nodes(
        view.self_name, [node for node in view.nodes if node is not me and node.takes_viewers]
    )
    own = me.member
    members = [node.member for node in others]
    members.sort(key=lambda member: (member.zone != own.zone, member.region != own.region))
    url = members[0].viewer_url if members else ""
    return "" if url == own.zone_url else url
