"""What a seed chooses: content, viewers, the cluster and its features, and a fault of the primary origin."""

import random
from dataclasses import dataclass, replace

from healthy.audience import Person
from healthy.content import LADDER_KBPS, Channel, File, Radio
from healthy.faulty_origin import FIRST_COPY, Fault

PLAYING, STALLING = "bl=6000,mtp=20000", "bl=0,bs,mtp=300"  # reports in CMCD
_ERRORS = (404, 500, 502, 503, "reset")


@dataclass(frozen=True)
class Scene:
    people: tuple
    fault: Fault | None = None
    backup: int | None = None  # by how many segments the numbers of a second origin differ
    zones: tuple = ("west",)
    workers: int = 0
    is_steered: bool = False
    is_signed: bool = False
    prefetches: bool = True
    round_trip_s: float = 0.0

    @property
    def contents(self):
        return tuple(dict.fromkeys(one.content for one in self.people))

    def __str__(self):
        return f"{replace(self, people=len(self.people))!r} with {self.contents}"


def random_scene(seed):
    rng = random.Random(seed)
    match = _channel(rng, "match", is_live=rng.random() < 0.85)
    people = _crowd(rng, match) if rng.random() < 0.04 else _players(rng, match)
    for more in (_other_players, _readers, _listeners):
        people += more(rng) if rng.random() < 0.2 else []
    zones = rng.choice([("west",)] * 4 + [("west", "west"), ("west", "south")])
    return Scene(
        people=tuple(replace(one, node=rng.randrange(len(zones))) for one in people),
        fault=_fault(rng, match) if rng.random() < 0.6 else None,
        backup=rng.choice([None, None, None, 0, 0, *_offsets(match)]),
        zones=zones,
        workers=rng.choice([0, 0, 0, 0, 2]),
        is_steered=rng.random() < 0.4,
        is_signed=rng.random() < 0.25,
        prefetches=rng.random() < 0.85,
        round_trip_s=rng.choice([0, 0.05]),
    )


def _offsets(channel):
    """Of backups that are not aligned. Only dates tell a small offset from a lag (backup-encoders.md)."""
    near = (-4, 4) if channel.has_dates or channel.is_dash else ()
    return (-30, 30, *near) if channel.is_live else ()


def _channel(rng, name, *, is_live):
    return Channel(
        name,
        is_dash=rng.random() < 0.3,
        is_live=is_live,
        sessions=rng.choice(["", "", "", "path", "query"]),
        copies=rng.choice([("a",), ("a", "b")]),
        has_token=rng.random() < 0.25,
        has_dates=rng.random() < 0.5,
        is_chunked=rng.random() < 0.25,
        playlist_caching=rng.choice(["max-age=1", "max-age=1", "no-cache"]),
        target_s=rng.choice([2, 2, 4]),
    )


def _players(rng, channel):
    cmcd = rng.choice(["", PLAYING])
    return [
        Person(
            channel,
            joins_at=rng.uniform(0, 3) if number < 4 else rng.uniform(0, 20),
            stays_s=rng.choice([6, 12, 26]) if number else 30,
            kbps=rng.choice(LADDER_KBPS) if number > 1 else LADDER_KBPS[-1],
            cmcd=cmcd,
            resumes_at=rng.choice([0, 20]),
        )
        for number in range(rng.choice([1, 2, 3, 5]))
    ]


def _crowd(rng, channel):
    """Few of its players report, and three of these stall on links of their own."""
    reports = [STALLING] * 3 + [PLAYING] * 3 + [""] * 34
    people = [
        Person(channel, rng.uniform(0, 2), 18, kbps=LADDER_KBPS[bool(one)], cmcd=one) for one in reports
    ]
    return [*people, Person(channel, joins_at=16, stays_s=4)]


def _other_players(rng):
    channel = _channel(rng, "film", is_live=False)
    return [replace(one, stays_s=6) for one in _players(rng, channel)]


def _readers(rng):
    has_length = rng.random() < 0.6
    file = File("download", has_length, has_length and rng.random() < 0.5, rng.choice(['"1"', 'W/"1"', ""]))
    if has_length and rng.random() < 0.5:
        return [Person(file, joins_at=rng.uniform(0, 3), seeks=True)]
    first = Person(file, pause_s=rng.choice([10, 45]))
    return [first, Person(file, joins_at=rng.choice([0.1, 1, 7]))]


def _listeners(rng):
    radio = Radio("radio", rng.choice(["no-cache, no-store", "no-cache", "max-age=5", ""]))
    return [Person(radio, rng.uniform(0, 12), rng.choice([3, 12])) for _ in range(rng.choice([1, 3]))]


def _fault(rng, channel):
    at, target_s = rng.uniform(8, 12), channel.target_s
    where = rng.choice(["/match/", FIRST_COPY])
    return rng.choice(
        [
            Fault("freeze", at, rng.uniform(1, 3) * target_s),
            Fault("slow", at, 2 * target_s),
            Fault("pause", at, target_s),
            Fault(rng.choice(_ERRORS), at, rng.uniform(0.5, 2) * target_s, where),
            Fault("freeze", at),
            Fault(rng.choice(_ERRORS), at, where=where),
            Fault(rng.choice(_ERRORS), at, where=where),
        ]
    )
