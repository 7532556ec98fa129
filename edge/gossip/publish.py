"""Publishes this node's load, popularity and playback quality, and forwards newer reports of other nodes."""

from msgspec.structs import replace

from edge.gossip.broadcast import Queue
from edge.gossip.core import Core
from edge.gossip.events import Events
from edge.gossip.outbox import MESSAGE_MAX_BYTES
from edge.gossip.propagation import PropagationLatency
from edge.gossip.purge_sync import PurgeSync
from edge.gossip.purges import Purges
from edge.gossip.regions import is_next_detail
from edge.gossip.version_clock import VersionClock
from edge.model import NO_HEALTH, TOP_SEGMENTS, Demand, Load, PathQuality, Quality, TopSegments, ViewerHealth
from edge.state.reports import Report
from edge.wire.messages import (
    LOADS_FRAME,
    TOPS_FRAME,
    LoadRow,
    Loads,
    QualityRow,
    TopRow,
    Tops,
    encode,
    encode_row,
)

QUALITY_EVERY_S = 2.0  # if stalls or trouble have changed; changes of a bitrate cap are published at once
QUALITY_REPEAT_S = 10.0  # otherwise, for nodes that have joined meanwhile
_STALLS_STEP = 10  # per mille; smaller changes do not count
_POOR_SHARE = 0.2  # of the viewers on a path; some always have bad links
_OFTEN_PER_S = 5.0  # changes of a load; the next one comes before all nodes could know the present one
_SENDS_IF_OFTEN = 3
_VERSION_MAX = 2**48
_ROW_MAX_BYTES = MESSAGE_MAX_BYTES - len(b"".join(LOADS_FRAME))
assert len(LOADS_FRAME[0]) == len(TOPS_FRAME[0])


class Publisher:
    """Versions this node's reports, and merges those of other nodes."""

    def __init__(
        self,
        core: Core,
        events: Events,
        versions: VersionClock,
        now: float,
        *,
        purges: Purges,
        purge_sync: PurgeSync,
    ) -> None:
        self._core = core
        self.events = events
        self._purges = purges
        self._purge_sync = purge_sync
        self._propagation = PropagationLatency(core, now)
        self._versions = versions
        self._load_version = 0
        self._top_version = 0
        self._quality_version = 0
        self._published_keys = core.keys.ids_for_row(core.name)
        self._top_not_before = 0.0
        self.quality: Quality = ()
        self.health = NO_HEALTH

    def publish_load(self, load: Load, now: float) -> bool:
        """Publish this node's load, unless it is unchanged and was published recently. Return whether it was."""
        core = self._core
        last = core.loads.get(core.name)
        unchanged = (
            last
            and last.value == load
            and (last.applied, last.purges) == (self.events.applied, self._purges.applied)
            and self._published_keys == core.keys.ids_for_row(core.name)
        )
        if last and unchanged and now - last.at < core.config.load_every_s:
            return False
        self._broadcast_load(load, now)
        return True

    def publish_applied(self, now: float) -> None:
        """Publish the present load again if the digest of applied events or purges has changed."""
        if last := self._core.loads.get(self._core.name):
            self.publish_load(last.value, now)

    def publish_popularity(self, top: TopSegments, demand: Demand, now: float) -> bool:
        """Publish the most requested segments if they changed, at most every `popularity_every_s`."""
        core = self._core
        last = core.popularity.get(core.name)
        if now < self._top_not_before or (last and (last.value, last.demand) == (top, demand)):
            return False
        self._top_not_before = now + core.config.popularity_every_s
        self._top_version = self._versions.next(self._top_version, now)
        row = _fitting_top(TopRow(core.name, self._top_version, top, demand))
        core.popularity.put(core.name, Report(row.version, row.top, now, demand=row.demand))
        core.broadcasts.bulk.put(core.name, encode(row), core.retransmit_limit())
        return True

    def publish_quality(self, now: float) -> bool:
        """Publish `quality` and `health` if they changed or were published long ago."""
        core = self._core
        new = _fitting(QualityRow(self._core.name, _VERSION_MAX, self.quality, self.health))
        last = core.qualities.get(core.name)
        before, health = (last.value, last.health) if last else ((), NO_HEALTH)
        if not (before or new.quality) and health == new.health == NO_HEALTH:
            return False
        has_changed = _stalls(before) != _stalls(new.quality) or _trouble(health) != _trouble(new.health)
        if _caps(before) != _caps(new.quality):
            core.interval.on_own_change(now)
        elif last and now - last.at < (QUALITY_EVERY_S if has_changed else QUALITY_REPEAT_S):
            return False
        self._quality_version = self._versions.next(self._quality_version, now)
        core.qualities.put(core.name, Report(self._quality_version, new.quality, now, health=new.health))
        row = replace(new, version=self._quality_version)
        core.broadcasts.quality.put(core.name, encode(row), core.retransmit_limit())
        core.broadcasts.own_quality = encode(Loads([], [row])) if _urgent_paths(row.health) else b""
        return True

    def on_known_version(self, version: int, now: float) -> bool:
        """Note which version of this node's load a peer has. Return whether the load was published again.

        A higher version than ours comes from a previous run whose clock was ahead. Peers ignore our reports until we
        continue above it.
        """
        last = self._core.loads.get(self._core.name)
        is_ahead = version > self._load_version
        self._load_version = max(self._load_version, version)
        if last and is_ahead:
            self._broadcast_load(last.value, now)
        return last is not None and is_ahead

    def on_loads(self, message: Loads, now: float) -> int:
        """Merge load and quality reports of other nodes. Return how many reports have changed."""
        core = self._core
        name = self._core.name
        put = self._core.loads.put
        are_summed = core.regions.are_summed
        newer = list[LoadRow]()
        urgent = list[LoadRow]()
        detail = list[LoadRow]()
        republished = 0
        for row in core.loads.newer(message.rows):
            if row.node == name:
                republished += self.on_known_version(row.version, now)
                continue
            before = core.loads.get(row.node)
            if put(row.node, Report(row.version, row.load, now, row.applied, row.purges)):
                newer.append(row)
                if row.keys:
                    core.keys.on_load_row(row.node, row.keys, row.version)
                if _changes_readiness(row.load, before):
                    urgent.append(row)
                if are_summed and is_next_detail(row.node, before.version if before else 0, row.version):
                    detail.append(row)
        if newer:
            self._broadcast_readiness(urgent, now)
            self.events.on_acknowledgements(newer, now)
            self._purge_sync.on_rows(newer, now)
            self._propagation.on_loads(newer, now)
            if not core.suppress_rebroadcast:
                self._forward_loads(newer, detail, now)
        core.interval.record_updates(len(newer), now)
        return len(newer) + republished + self._merge_qualities(message.quality, now)

    def on_tops(self, message: Tops, now: float) -> int:
        """Merge popularity reports of other nodes. Return how many were newer."""
        core = self._core
        count = 0
        for row in core.popularity.newer(message.rows):
            if row.node == core.name:
                self._top_version = max(self._top_version, row.version)
            elif not core.regions.is_other(row.node) and core.popularity.put(
                row.node, Report(row.version, row.top, now, demand=row.demand)
            ):
                self._forward(row, core.broadcasts.bulk)
                count += 1
        return count

    def _merge_qualities(self, rows: list[QualityRow], now: float) -> int:
        core = self._core
        count = 0
        for row in core.qualities.newer(rows):
            if row.node == core.name:
                self._quality_version = max(self._quality_version, row.version)
            elif not core.regions.is_other(row.node) and core.qualities.put(
                row.node, Report(row.version, row.quality, now, health=row.health)
            ):
                self._forward(row, core.broadcasts.quality)
                count += 1
        return count

    def _forward_loads(self, rows: list[LoadRow], detail: list[LoadRow], now: float) -> None:
        """Forward newer reports; `detail` are those that also go to and from other regions."""
        core = self._core
        if core.regions.are_summed:
            rows = [row for row in rows if not core.regions.is_other(row.node)]
            core.broadcasts.detail.put_all(
                [(row.node, encode_row(row)) for row in detail], core.config.retransmit
            )
        core.broadcasts.regular.put_all([(row.node, encode_row(row)) for row in rows], self._load_sends(now))

    def _forward(self, row: QualityRow | TopRow, queue: Queue) -> None:
        core = self._core
        encoded = encode(row)
        if len(encoded) > _ROW_MAX_BYTES:
            core.counters.oversize += 1
        elif not core.suppress_rebroadcast:
            queue.put(row.node, encoded, core.retransmit_limit())

    def _broadcast_load(self, load: Load, now: float) -> None:
        core = self._core
        applied = self.events.applied
        purges = self._purges.applied
        last = core.loads.get(core.name)
        self._load_version = self._versions.next(self._load_version, now)
        core.loads.put(core.name, Report(self._load_version, load, now, applied, purges))
        self._published_keys = core.keys.ids_for_row(core.name)
        row = LoadRow(core.name, self._load_version, load, applied, self._published_keys, purges)
        encoded = encode_row(row)
        core.broadcasts.regular.put(core.name, encoded, self._load_sends(now))
        if core.regions.are_summed and is_next_detail(core.name, last.version if last else 0, row.version):
            core.broadcasts.detail.put(core.name, encoded, core.config.retransmit)
        if _changes_readiness(load, last):
            self._broadcast_readiness([row], now)
        core.interval.on_own_change(now)

    def _load_sends(self, now: float) -> int:
        """Return how often this node sends a load.

        In a large cluster most received loads are known already. So if loads change all the time, few repetitions are
        enough: a node that misses a load gets the next one soon.
        """
        core = self._core
        if core.regions.near and core.interval.updates_per_member_s(core.regions.near, now) >= _OFTEN_PER_S:
            return _SENDS_IF_OFTEN
        return core.retransmit_limit()

    def _broadcast_readiness(self, rows: list[LoadRow], now: float) -> None:
        """Send at once the loads of nodes that have stopped or begun to accept viewers."""
        for row in rows:
            self._core.broadcast_urgent(f"{row.node} readiness", encode(Loads([row])), None, now)


def _changes_readiness(load: Load, before: Report[Load] | None) -> bool:
    """Whether a node has stopped or begun to accept viewers. With no load before, it counted as ready."""
    was_ready = before is None or before.value.health > 0
    return (load.health > 0) != was_ready


def _fitting_top(row: TopRow) -> TopRow:
    """A row without its least popular paths, as far as they are too long for a datagram."""
    length = TOP_SEGMENTS
    while len(encode(row)) > _ROW_MAX_BYTES:
        length -= 1
        demand = Demand(row.demand.streams[:length], row.demand.rewinds[:length])
        row = replace(row, top=row.top[:length], demand=demand)
    return row


def _fitting(row: QualityRow) -> QualityRow:
    """A row without what does not fit into a datagram, because of very long names. Bitrate caps need the quality."""
    while len(encode(row)) > _ROW_MAX_BYTES:
        health = row.health
        if len(health.capped) > 1:
            row = replace(row, health=replace(health, capped=health.capped[:-1]))
        elif len(health.paths) > len(health.places) // 2:
            row = replace(row, health=replace(health, paths=health.paths[:-1]))
        elif health.stuck_streams:
            row = replace(row, health=replace(health, stuck_streams=health.stuck_streams[:-1]))
        elif len(health.places) > 1:
            row = replace(row, health=replace(health, places=health.places[:-1]))
        else:
            row = replace(row, quality=row.quality[:-1]) if row.quality else replace(row, health=NO_HEALTH)
    return row


def _trouble(health: ViewerHealth) -> object:
    troubled = [
        place for place in health.places if place.recovered or place.silent or any(place.troubled.values())
    ]
    caps = {(cap.zone, cap.isp, cap.reason) for cap in health.capped}
    return troubled, _urgent_paths(health), health.refused, health.stuck_streams, caps


def _urgent_paths(health: ViewerHealth) -> list[PathQuality]:
    return [path for path in health.paths if path.poor > _POOR_SHARE * path.addresses or path.is_rerouted]


def _caps(quality: Quality) -> list[tuple[str, str, int]]:
    return [(place.zone, place.isp, place.cap_kbps) for place in quality if place.cap_kbps]


def _stalls(quality: Quality) -> list[tuple[str, str, int]]:
    return [(place.zone, place.isp, place.stalls // _STALLS_STEP) for place in quality]
