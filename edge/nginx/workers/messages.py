"""What the main process and its workers tell each other.

Header fields go with requests and responses. All else goes over a pair of sockets that only the two processes have.
"""

import os
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

import msgspec

from edge.config import Config
from edge.config.protection import Protection
from edge.config.signing import KeysFile
from edge.decide.routing import Place
from edge.decide.sites import Sites
from edge.http.response import Vary
from edge.state.quality import Sample
from edge.state.token_use import Addresses
from edge.state.traffic import Batch
from edge.state.viewers import ViewerSample
from edge.wire.keys import KeyRing


class Sharing(msgspec.Struct, kw_only=True, omit_defaults=True):
    """What a worker does with a response. Most fields are those of `Reuse`."""

    number: int = 0  # by which the worker reports how often it has used it
    vary: Vary = Vary.NOTHING
    viewers_max: int = 0  # besides the one who asked
    for_s: float = 0.0  # 0: only for those who have waited for it
    starts_session: bool = False
    node_url: str = ""
    retry_after_s: int = 0
    has_token: bool = False
    is_live: bool = False  # then it may use all memory for shared bodies
    is_whole: bool = False  # its body follows at once
    is_dropped: bool = False  # nginx is to get no response, so that it serves a stale object
    cache_status: tuple[str, str] = ("", "")  # for those who have waited, and for those who come later


@dataclass(frozen=True, slots=True)
class Setup:
    """The first message to a worker."""

    config: Config
    number: int
    secret: str  # proves that a request comes from a worker; also the placeholder for tokens
    own_user_agent: str  # of prefetches
    public_url: str


@dataclass(frozen=True, slots=True)
class State:
    """A further message to a worker, whenever something of this changes."""

    version: int
    workers: int  # how many there are
    protection: Protection
    keys: Mapping[KeysFile, bytes]  # `Verifiers.contents`
    ring: KeyRing
    node_urls: Mapping[str, set[str]]
    sites: Sites
    has_revocations: bool  # all that the node had missed have their files; until then, requests wait
    is_volume_full: bool
    clock_error_s: int = 0  # see `clock_error_s` of the gossip node


@dataclass(frozen=True, slots=True)
class Question:
    """Asks a worker for `TokenUse.addresses`. Its next report has the answer."""

    number: int
    token_ids: tuple[str, ...]


@dataclass(slots=True)
class Uses:
    """How many viewers have got a response after the first."""

    waited: int = 0
    later: int = 0
    size_bytes: int = 0


@dataclass(slots=True)
class Report:
    """A message of a worker: what it has seen since the last one. Its size has a bound, whatever the traffic."""

    version: int = 0  # of its `State`
    viewers: int = 0  # now
    lag_s: float = 0.0
    is_log_full: bool = False  # nginx cannot write to its access log
    arrived: list[str] = field(default_factory=list)  # some of the new viewers
    viewer_sample: ViewerSample = field(default_factory=dict)  # as of the last `Sampling`
    batch: Batch = field(default_factory=Batch)
    watched: dict[str, int] = field(default_factory=dict)  # requests for segments, by folder/
    samples: list[tuple[Place, Sample]] = field(default_factory=list)
    service_hits: dict[str, tuple[int, int]] = field(default_factory=dict)  # number and bytes, by name
    uses: dict[int, Uses] = field(default_factory=dict)  # by `Sharing.number`
    counts: Counter[tuple[str, str]] = field(default_factory=Counter)  # by metric and reason
    answers: dict[int, Addresses] = field(default_factory=dict)  # by `Question.number`


class Epoch(NamedTuple):
    """A number that all processes share. A worker uses no response that it has requested in an earlier epoch.

    A message would arrive too late: after a purge, the very next request must get the new object. The number is the
    position in a file that the main process has opened and the workers have inherited. The file stays empty.
    """

    fd: int

    def current(self) -> int:
        """Its value."""
        return os.lseek(self.fd, 0, os.SEEK_CUR)

    def advance(self) -> None:
        """Begin a new one."""
        os.lseek(self.fd, 1, os.SEEK_CUR)
