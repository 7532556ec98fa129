"""Reputation scores of peers, and which peers are quarantined.

Each node scores its peers by what it observes itself. It shares its lowest scores with the others and counts theirs
only if it trusts the peer that sent them. A peer is quarantined if this node's own evidence is confirmed by others,
or if most members distrust it. So a few lying nodes cannot have an honest one quarantined. At most a third of the
members are ever quarantined: a node that distrusts more is probably wrong itself.
"""

from collections.abc import Mapping, Sequence
from enum import StrEnum

from edge.model import Address
from edge.wire.messages import PEER_SCORES_MAX, PeerScore

SCORE_MAX = 100.0
QUARANTINE = 10.0  # quarantine begins below this score
RELEASE = 40.0  # and ends above this one
TRUSTED_MIN = 30.0  # below it a peer's reports about others are ignored
WITNESS_MIN = 50.0  # below it a peer is no witness against others, and counts as distrusted
RECOVERY_AFTER_S = 5.0  # time without a fault before a score rises
RECOVERY_PER_S = 2.0  # halved by each relapse
RELAPSES_MAX = 4
RELAPSE_S = 600.0  # time for which a past quarantine counts
PEER_SCORES_S = 30.0  # time for which the scores of a peer count
QUARANTINED_MAX_SHARE = 3  # at most one in three members is quarantined


class Fault(StrEnum):
    """Kinds of misbehaviour. Each value is a label value of `edge_trust_faults_total`."""

    LOAD = "load"  # viewers that were redirected there are missing from its load reports
    SWING = "swing"  # more viewers left at once than is possible
    CAPACITY = "capacity"  # grew too fast, or is far larger than that of any other node
    ACCUSATION = "accusation"  # repeated false suspicions
    NAMES = "names"  # announces more nodes at its own address than is plausible
    PURGES = "purges"  # creates more durable events than any operator needs
    FORGED = "forged"  # sent a record with an invalid signature


PENALTY = {
    Fault.LOAD: 35.0,
    Fault.SWING: 35.0,
    Fault.CAPACITY: 30.0,
    Fault.ACCUSATION: 12.0,
    Fault.NAMES: 30.0,
    Fault.PURGES: 50.0,
    Fault.FORGED: 50.0,
}


class PeerRecord:
    """What this node remembers of one peer."""

    __slots__ = ("changed_at", "faulted_at", "faults", "quarantined", "relapses", "score")

    def __init__(self, now: float) -> None:
        self.score = SCORE_MAX
        self.faulted_at = now
        self.faults: dict[Fault, None] = {}  # since the score was last at its maximum
        self.quarantined = False
        self.relapses = 0
        self.changed_at = now  # when it was last quarantined or released


class Reputation:
    """Scores of all peers, 0 to 100. Peers without a record have 100.

    This node has no score of its own. Without `enforce`, low scores are shown but have no consequences.
    """

    def __init__(self, name: str, *, enforce: bool = True) -> None:
        self.faults = dict.fromkeys(Fault, 0)
        self.version = 0  # rises with every change that the cluster view shows
        self.quarantines_skipped = 0  # because too many peers are quarantined
        self._name = name
        self._enforce = enforce
        self._records: dict[str, PeerRecord] = {}  # bounded by the member table, see `keep_only`
        self._peer_scores: dict[str, tuple[float, dict[str, int]]] = {}  # arrival time and scores, by witness
        self._updated_at = 0.0

    def score(self, name: str) -> float:
        """Return the score of a peer by this node's own evidence."""
        record = self._records.get(name)
        return record.score if record else SCORE_MAX

    def is_quarantined(self, name: str) -> bool:
        """Whether a peer is quarantined."""
        record = self._records.get(name)
        return record is not None and record.quarantined

    def is_trusted(self, name: str) -> bool:
        """Whether a peer's reports about others are used."""
        record = self._records.get(name)
        return record is None or not self._enforce or (record.score >= TRUSTED_MIN and not record.quarantined)

    def is_distrusted_for(self, name: str, fault: Fault) -> bool:
        """Whether a peer is not trusted and `fault` is one of the reasons."""
        record = self._records.get(name)
        return record is not None and fault in record.faults and not self.is_trusted(name)

    def faults_of(self, name: str) -> list[Fault]:
        """Return the kinds of faults that lowered a peer's score."""
        record = self._records.get(name)
        return list(record.faults) if record else []

    @property
    def all_at_max(self) -> bool:
        """Whether every peer has the maximum score, so that callers can skip the lookups."""
        return not self._records

    @property
    def quarantined_names(self) -> list[str]:
        """Names of the quarantined peers, in the order of their first faults."""
        return [name for name, record in self._records.items() if record.quarantined]

    def add_fault(self, name: str, fault: Fault, now: float, weight: float = 1.0) -> None:
        """Lower a peer's score. `weight` is the probability that the peer is to blame, 0 to 1."""
        if name == self._name:
            return
        self.faults[fault] += 1
        record = self._records.get(name)
        if record is None:
            record = self._records[name] = PeerRecord(now)
        record.score = max(0.0, record.score - weight * PENALTY[fault])
        record.faulted_at = now
        record.faults[fault] = None
        self.version += 1

    def on_peer_scores(self, witness: str, scores: Sequence[PeerScore], now: float) -> None:
        """Replace the scores that a peer sent for others."""
        self._peer_scores[witness] = (now, {row.node: row.score for row in scores})

    def lowest_scores(self) -> list[PeerScore]:
        """Return the scores to send to other members. Peers that have recovered stay in the list for a while."""
        if not self._records:
            return []
        lowest = sorted(self._records.items(), key=lambda item: item[1].score)[:PEER_SCORES_MAX]
        return [PeerScore(name, int(record.score)) for name, record in lowest]

    def doubters(self) -> list[str]:
        """Return the trusted peers that distrust this node."""
        return self._witnesses(self._name, WITNESS_MIN)

    def keep_only(self, members: Sequence[str]) -> None:
        """Forget all peers that are not among `members`."""
        names = dict.fromkeys(members)
        for table in (self._records, self._peer_scores):
            for name in [name for name in table if name not in names]:
                del table[name]

    def is_idle(self, now: float) -> bool:
        """Whether neither this node nor another one has a low score for anybody, so that `update` can be skipped."""
        idle = not (self._records or self._peer_scores)
        if idle:
            self._updated_at = now
        return idle

    def update(self, present: Mapping[str, Address], now: float) -> list[tuple[str, bool]]:
        """Let scores recover, then quarantine and release peers.

        `present` has the addresses of the alive and suspect members, including this node. Names that share an address
        count as one member.

        Returns:
            Each peer whose quarantine began (True) or ended (False).
        """
        passed_s = now - self._updated_at
        self._updated_at = now
        self._peer_scores = {
            name: entry for name, entry in self._peer_scores.items() if now - entry[0] < PEER_SCORES_S
        }
        for name, record in list(self._records.items()):
            self._recover(name, record, passed_s, now)
        distrusted = [name for _, scores in self._peer_scores.values() for name in scores]
        names = [name for name in dict.fromkeys([*self._records, *distrusted]) if name in present]
        return [change for name in names if (change := self._decide(name, present, now))]

    def _recover(self, name: str, record: PeerRecord, passed_s: float, now: float) -> None:
        if record.score < SCORE_MAX and now - record.faulted_at >= RECOVERY_AFTER_S:
            before = int(record.score)
            gained = passed_s * RECOVERY_PER_S / 2 ** min(record.relapses, RELAPSES_MAX)
            record.score = min(SCORE_MAX, record.score + gained)
            self.version += int(record.score) != before
        if record.score == SCORE_MAX and not record.quarantined:
            record.faults.clear()
            kept_s = RELAPSE_S if record.relapses else RECOVERY_AFTER_S
            if now - record.changed_at >= kept_s and now - record.faulted_at > PEER_SCORES_S:
                del self._records[name]

    def _decide(self, name: str, present: Mapping[str, Address], now: float) -> tuple[str, bool] | None:
        record = self._records.get(name)
        distrusted = self._enforce and name != self._name and self._is_distrusted(name, present)
        if record is None:
            if not distrusted:
                return None
            record = self._records[name] = PeerRecord(now)
        if record.quarantined:
            if distrusted or record.score < RELEASE:
                return None
            record.relapses += 1
        elif not distrusted or not self._may_quarantine(present):
            return None
        record.quarantined = not record.quarantined
        record.changed_at = now
        self.version += 1
        return name, record.quarantined

    def _is_distrusted(self, name: str, present: Mapping[str, Address]) -> bool:
        """Whether witnesses confirm this node's own evidence, or most members have the peer below `QUARANTINE`."""
        others = len(set(present.values())) - 2  # without this node and the peer
        confirmations = 2 if others >= 3 else 1
        if self.score(name) < QUARANTINE and len(self._witnesses(name, WITNESS_MIN)) >= confirmations:
            return True
        against = len(self._witnesses(name, QUARANTINE))
        return against >= 3 and 2 * against > others

    def _may_quarantine(self, present: Mapping[str, Address]) -> bool:
        """Whether another peer may be quarantined without exceeding the share of all members."""
        quarantined = {present[name] for name in self.quarantined_names if name in present}
        allowed = len(quarantined) < len(set(present.values())) // QUARANTINED_MAX_SHARE
        self.quarantines_skipped += not allowed
        return allowed

    def _witnesses(self, name: str, below: float) -> list[str]:
        """Return the peers that this node trusts and that have a score for `name` below `below`."""
        return [
            witness
            for witness, (_, scores) in self._peer_scores.items()
            if witness != name and scores.get(name, SCORE_MAX) < below and self.score(witness) >= WITNESS_MIN
        ]
