"""Starts viewers on hosts, and checks the responses that they get."""

import os
import re
import sys
import time
from collections import Counter
from email.utils import parsedate_to_datetime
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import orjson

from netns.cluster import PUBLIC_PORT
from netns.hosts import HOSTS
from programs import Process
from wait import PATIENCE_S, until

SEGMENT_S = 2.0  # a new segment, and so a new playlist, every two seconds
MEDIA_FRESH_S, PLAYLIST_FRESH_S = 3600, 1  # by the origin's Cache-Control
_CACHED_WITHIN_S = 4.0  # of its first request, an object is in a cache
_TOLERANCE_S = 3.0  # ages are whole seconds, and the machine may be busy
# Details in Cache-Status if the origin cannot be reached. Another node that cannot reach it answers 502 or 504, or
# waits for this one.
_ORIGIN_UNREACHABLE = (
    "=circular",
    "=connect",
    "=connect_timeout",
    "=broken",
    "=timeout",
    "=slow",
    "=status_502",
    "=status_504",
)
_CACHE_STATUS = re.compile(r'"([^"]+)"; (hit; ttl=(-?\d+)|fwd=(stale|uri-miss)((?:; [a-z-]+(?:=\w+)?)*))')
_NAMES = {host.address: host.name for host in HOSTS}
FAULT_S = float(os.environ.get("NETNS_FAULT_S", "20"))  # the product promises 300; `make swarm` tries longer
VIEWERS = 9  # in each city
BUFFERED_S = 4.0  # content that viewers have at the beginning


class Request(NamedTuple):
    """A request of a viewer, and the response."""

    at: float  # seconds since 1970
    took_s: float
    viewer: int
    node: str
    path: str
    status: int  # 0 without a response
    error: str
    cache_status: str
    cache_control: str
    age_s: int
    published_at: float  # from Last-Modified, seconds since 1970

    @property
    def is_media(self):
        """Whether it is for a playlist or segment, not for a route or a steering manifest."""
        return self.path.startswith("/live/")

    @property
    def is_live_playlist(self):
        return self.path.endswith("playlist.m3u8")

    @property
    def segment(self):
        """The number of the segment; -1 for other paths."""
        match = re.search(r"/(\d+)\.m4s$", self.path)
        return int(match[1]) if match else -1

    @property
    def succeeded(self):
        return self.status == (302 if self.path.startswith("/v1/route") else 200)

    @property
    def met_a_cap(self):
        """Whether it was for a playlist above a bitrate cap. The viewer then changes to a lower bitrate."""
        return self.status == 404 and self.path.endswith(".m3u8") and not self.cache_status

    @property
    def is_early(self):
        """Whether the node fetched the segment before its own playlist listed it. Another node's playlist did."""
        return self.segment >= 0 and self.cache_control == "no-cache"

    @property
    def is_stale(self):
        """Whether the response is stale because the origin failed."""
        return "; detail=" in self.cache_status.rpartition(", ")[2]


class Viewers(Process):
    """`count` viewers on a host; they prefer the nodes of its city."""

    def __init__(self, cluster, host, count):
        self.zone, self.count = host.zone, count
        script = str(Path(__file__).with_name("run_viewers.py"))
        nodes = [f"{node.zone}=http://{node.address}:{PUBLIC_PORT}" for node in HOSTS]
        command = (sys.executable, script, host.zone, str(count), *nodes)
        name = f"{host.name}.{cluster.since}"
        super().__init__(name, cluster.folder, *cluster.network.command_prefix(host), *command)

    def requests(self, since=0.0, until=float("inf")):
        """All requests that began in this time, in order, without those that met a bitrate cap."""
        entries = [entry for entry in self._entries() if "path" in entry and since <= entry["at"] < until]
        return sorted(request for request in map(_parse_request, entries) if not request.met_a_cap)

    def failures(self, since, until):
        """How often the viewers had to change the node in this time, by reason."""
        counts = [
            (entry["at"], entry["counts"]["failures"]) for entry in self._entries() if "counts" in entry
        ]
        before, after = ([failures for at, failures in counts if at <= time][-1] for time in (since, until))
        return Counter(after) - Counter(before)

    def leave(self):
        """Let the viewers leave; fails if one of them had an exception."""
        try:
            self.popen.stdin.close()
            assert self.popen.wait(PATIENCE_S) == 0, self.output[-2000:]
        finally:
            self.kill()

    def _entries(self):
        """The complete lines of the output."""
        output = self.output
        assert "Traceback" not in output, output[-2000:]
        return map(orjson.loads, output[: output.rfind("\n") + 1].splitlines())


def _parse_request(entry):
    headers = entry["headers"]
    modified = headers.get("Last-Modified")
    return Request(
        at=entry["at"],
        took_s=entry["took_s"],
        viewer=entry["viewer"],
        node=_NAMES[entry["address"]],
        path=entry["path"],
        status=entry["status"],
        error=entry["error"],
        cache_status=headers.get("Cache-Status", ""),
        cache_control=headers.get("Cache-Control", ""),
        age_s=int(headers.get("Age") or -1),
        published_at=parsedate_to_datetime(modified).timestamp() if modified else 0.0,
    )


def avoidable_failures(requests, since, nodes):
    """Failed requests since then for a route, for an object that the node had served before, or for a missing object.

    An object that only other nodes have may be missing during a partition, and so may one that no viewer had requested
    well before. A node does not keep a segment that its playlist had not listed. Live playlists are meant to fail.

    Args:
        requests: all requests of the viewers, from the beginning.
        since: begin of the partition, seconds since 1970.
        nodes: names of the nodes on the viewers' side.
    """
    failures, served_by, requested_at = [], {}, {}  # the latter two by path
    kept = set()
    for request in requests:
        requested_at.setdefault(request.path, request.at)
    for request in sorted(requests, key=lambda request: request.at + request.took_s):
        servers = served_by.setdefault(request.path, set())
        if request.succeeded:
            servers.add(request.node)
            if not request.is_early:
                kept.add((request.node, request.path))
        elif request.at >= since and not request.is_live_playlist:
            is_missing = not servers & nodes and requested_at[request.path] < since - _CACHED_WITHIN_S
            if not request.is_media or (request.node, request.path) in kept or is_missing:
                failures.append(request)
    return failures


def longest_pause_s(requests, viewers, since, until):
    """The longest time in which one of the viewers got no media."""
    times = {viewer: [since] for viewer in range(viewers)}
    for request in requests:
        if request.is_media and request.succeeded:
            times[request.viewer].append(request.at + request.took_s)
    return max(
        later - earlier
        for received in times.values()
        for earlier, later in pairwise(sorted([*received, until]))
    )


def wrong_headers(requests):
    """Responses whose Age or Cache-Status contradicts when the object was published and first served."""
    first_served, problems = {}, []
    for request in requests:
        if request.is_media and request.succeeded:
            key = (request.node, request.path, request.is_early)  # revalidation resets the age
            first_at = first_served.setdefault(key, request.at + request.took_s)
            problems += [f"{problem}: {request}" for problem in _header_problems(request, first_at)]
    return problems


def _header_problems(request, first_served_at):
    from_node, _, own_status = request.cache_status.rpartition(", ")  # a node between this one and the origin
    status = _CACHE_STATUS.fullmatch(own_status)
    if status is None or status[1] != request.node:
        yield "Cache-Status does not begin with the node's name"
        return
    is_playlist, is_main = request.is_live_playlist, request.path.endswith("main.m3u8")
    if request.age_s > request.at + request.took_s - request.published_at + _TOLERANCE_S:
        yield "Age is greater than the time since publication"
    if is_playlist and request.age_s < request.at - request.published_at - SEGMENT_S - _TOLERANCE_S:
        yield "Age is too small for a playlist of that time"
    if request.is_early and status[3] not in (None, "0"):
        yield "a segment that may be incomplete is kept for long"
    is_complete = request.segment >= 0 and not request.is_early
    if is_complete and request.age_s < request.at - first_served_at - _TOLERANCE_S:
        yield "Age is smaller than the time since it was first served"
    if is_complete and status[3] and abs(int(status[3]) + request.age_s - MEDIA_FRESH_S) > 1:
        yield "ttl is wrong"
    if is_playlist and request.age_s > PLAYLIST_FRESH_S + _TOLERANCE_S and not request.is_stale:
        yield "a stale playlist is not marked as stale"
    if request.is_stale and not request.cache_status.endswith(_ORIGIN_UNREACHABLE) and not from_node:
        yield "stale for another reason than an unreachable origin"
    if request.is_stale and not (is_playlist or is_main or request.is_early):
        yield "a fresh object is marked as stale"


async def wait_for_new_segments(viewers):
    """Wait until every viewer got a segment that was published after now; returns the time that it took, seconds."""
    begin = time.time()

    def all_have_new_segments():
        return all(
            len({request.viewer for request in group.requests(begin) if request.published_at > begin})
            == VIEWERS
            for group in viewers
        )

    await until(all_have_new_segments, every_s=0.5)
    return time.time() - begin
