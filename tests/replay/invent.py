"""Invents traces with what the comparison lacks: other CDNs, overrides, partitions, recordings, nodes of all kinds.

python invent.py FOLDER COUNT, at commit 16b57d9a
"""

import pickle
import random
import sys
from pathlib import Path

from edge.cache.windows import Content
from edge.config import Source, load
from edge.decide.reroutes import Reroute, Target
from edge.http.request import Relay
from edge.model import ZONE_URL_TAG, Load, Member, Status, incarnation_of
from edge.playlists.parse import Format
from edge.public.ladders import read_ladder
from edge.public.session_start import SessionStart
from edge.state.reports import Report
from edge.state.view import ClusterView, NodeView, Partition, mark_failing

ZONES = ("mumbai", "pune", "delhi")
PLACES = "10.1.0.0/16 mumbai jio\n10.2.0.0/16 pune bsnl\n10.3.0.0/16 delhi -\n10.4.0.0/16 goa jio\n"
STREAMS = {"/live/": Content.LIVE, "/dvr/": Content.DVR, "/film/": Content.VOD}
PLAYLIST = "#EXTM3U\n" + "".join(
    f'#EXT-X-STREAM-INF:BANDWIDTH={kbps}000,CODECS="avc1.4d401f"\n{kbps}.m3u8\n' for kbps in (300, 800, 1600, 3000)
)
CDN = '[[cdns]]\nname = "{0}"\nurl = "https://{0}.example"\nrole = "{0}"\n{1}\n'
CDNS = {"overflow": "max_mbps = 100", "failover": "", "share": "percent = 15"}


class Inventor:
    def __init__(self, seed):
        rng = self.rng = random.Random(seed)
        pick = self.pick = lambda *values: rng.choice(values)
        with_address = pick((), ZONES, ZONES, ZONES[:1], ZONES[1:])
        self.members = [
            Member(
                f"{zone}-{number}", incarnation_of(1), Status.ALIVE, "10.0.0.1", 7700,
                public=f"http://{zone}-{number}.example", zone=zone, isp=pick("", "jio"),
                tags={ZONE_URL_TAG: f"http://{zone}.example"} if zone in with_address else {},
            )
            for zone in ZONES[: pick(1, 2, 3, 3, 3)]
            for number in range(pick(1, 2, 3))
        ]  # fmt: skip
        self.capacity, self.kbps = pick(20, 300, 300, 5000), pick(0, 30_000, 200_000)
        me = self.members[0]
        values = {
            "node.name": me.name, "node.zone": me.zone, "node.capacity": self.capacity, "node.isp": me.isp or None,
            "cache.origin": "http://127.0.0.1:1", "public.zone_advertise": me.zone_url or None,
            "admission.kbps": self.kbps, "admission.enabled": pick(*[True] * 7, False),
            "admission.safe_load": pick(1, 1, 0.8, 1.3), "steering.enabled": pick(True, True, False),
            "monsoon.enabled": pick(*[True] * 7, False), "monsoon.level_max": pick(4, 4, 4, 4, 3, 2, 1, 0),
            "monsoon.ladder_kbps": pick(800, 800, 500), "monsoon.dwell_s": pick(10, 2),
        }  # fmt: skip
        config = load(Source.flags({name: str(value).lower() for name, value in values.items() if value is not None}))
        roles = pick((), (), (), ("overflow",), ("overflow", "share"), ("failover",), tuple(CDNS))
        self.head = {"config": config, "places": PLACES, "services": "".join(CDN.format(r, CDNS[r]) for r in roles)}
        self.now = 1000.0
        self.change_weather()

    def change_weather(self):
        pick, rng = self.pick, self.rng
        self.fullness = {zone: pick(0.1, 0.7, 0.85, 0.95, 1.0, 1.05, 1.3, 2.5, 4) for zone in ZONES}
        self.viewer_kbps, self.processor = pick(150, 400, 1500, 3000), pick(0.05, 0.2, 0.5, 0.85, 0.95)
        self.lag_s, self.queue_s = pick(0, 0, 0, 0.07, 0.15, 0.3, 0.6, 1.2), pick(*[0] * 7, 0.3)
        self.answered, self.failed_share = pick(1, 1, 1, 0.75, 0.4), pick(0, 0, 0, 0.15, 0.7)
        self.outages = pick([], [], [], [("", "")], [("", "/live/"), ("tv", ""), ("tv", "/a/"), ("tv", "/b/")])
        self.links = pick({}, {}, {"": (pick(True, False), pick(True, False), pick([], ["/live/1600.m3u8"]))})
        cut = Partition("p", 0, ("a",), ("b", "c"), (), pick(True, False), pick(True, False))
        self.partition, self.troubled = pick(*[None] * 4, cut), pick(0, 0, 0, 0.3, 1)
        caps = [(zone, isp) for zone in ZONES for isp in ("", "jio")]
        self.agreed = {place: (pick(None, 400, 800, 1600), 1, 1) for place in rng.sample(caps, pick(0, 0, 1, 3))}
        self.others_kbps = pick(None, None, None, 400, 800, 2000)
        place, targets = pick(("mumbai", "jio"), ("pune", "bsnl")), (Target(pick(*ZONES), (1, 2)),)
        self.reroutes = pick([], [], [], [Reroute(place, pick(*ZONES), 4, 0, 0, 50, targets=targets).body])

    def view(self):
        pick, rng, nodes = self.pick, self.rng, []
        usual = self.capacity // (3 if self.kbps else 1)
        for member in self.members:
            is_odd = rng.random() < self.troubled
            capacity = pick(self.capacity, self.capacity // 2, 0) if is_odd else usual
            viewers = int(capacity * self.fullness[member.zone] * rng.uniform(0.9, 1.1))
            health, level = (pick(100, 40, 0), pick(0, 3, 4)) if is_odd else (100, pick(0, 0, 0, 1, 3))
            value = Load(viewers, 0, 0, capacity, health, 0, level, self.kbps, self.capacity if self.kbps else 0)
            report = Report(1, value, self.now - rng.random()) if not is_odd or rng.random() < 0.9 else None
            nodes.append(NodeView(member, report))
        self.viewers = int(usual * self.fullness["mumbai"] * rng.uniform(0.98, 1.02))
        nodes = mark_failing(sorted(nodes, key=lambda node: node.name))
        return ClusterView(1, self.members[0].name, nodes, self.partition)

    def request(self, path, query=""):
        pick, rng = self.pick, self.rng
        moved = f"edge-moved={int(self.now) + 10**9}"
        query = "&".join(filter(None, (query, pick("", "", "", "", "zone=pune", "a=b", moved, "edge-shard=3"))))
        host = pick("mumbai.example", "mumbai.example", "mumbai-0.example")
        address = f"10.{pick(1, 1, 1, 2, 3, 4, 5)}.0.{rng.randrange(250)}"
        head = pick(*["GET"] * 9, "HEAD"), path, query, [("Host", host), ("User-Agent", str(rng.random()))], address
        fields = {"is_proxied": pick(True, False), "relay": pick(None, Relay(rng.random() < 0.1, 2))}
        return {"head": head, "fields": fields, "is_watching": rng.random() < 0.1}

    def session(self):
        pick = self.pick
        path = pick("/live/", "/live/", *STREAMS) + "main.m3u8"
        prefix = pick("", "", "/v1/route", "/v1/route", "/v1/route/edge-node=pune-0")
        match pick(*["admit"] * 4, "ENDPOINT", "ENDPOINT", "ELSEWHERE", "SHED", "DRAIN", "MEDIA_NODE"):
            case "admit":
                ladder, can_move = read_ladder(path, PLAYLIST.encode()), pick(True, True, False)
                start = SessionStart(
                    Format.MULTIVARIANT, ladder, prefix == "/v1/route" and pick(True, True, False), True,
                    ladder.range_kbps, can_move and bool(self.members[0].zone_url), pick(True, False), pick(True, False),
                )  # fmt: skip
                return {"kind": "admit", "request": self.request(prefix + path), "start": start}
            case "ENDPOINT":
                query = f"path={pick(path, path, path, '/live/1.ts')}" + pick("", "", "", "&format=json", "&node=pune-0")
                return {"kind": "ask", "request": self.request("/v1/route", query), "questions": ["ENDPOINT"]}
            case "MEDIA_NODE":
                request = self.request(pick("/v1/route", "/v1/route/edge-node=pune-0") + "/live/1.ts")
                return {"kind": "ask", "request": request, "questions": ["MEDIA_NODE"]}
            case question:
                path = pick(path, "/live/3000.m3u8", "/film/1.ts", "/o.m3u8") if question == "SHED" else prefix + path
                return {"kind": "ask", "request": self.request(path), "questions": [question]}

    def half_second(self, tick):
        pick, rng = self.pick, self.rng
        rates = (1000 * min(self.kbps or 1e9, self.viewers * self.viewer_kbps), self.viewers)
        if tick % 2:
            strain = self.processor * rng.uniform(0.9, 1.05), self.queue_s, rng.random() < 0.02
            arrivals = pick(0, 3, 40), pick(0, 0, 0, 5)
            yield {"kind": "strain", "strain": strain, "renditions": pick(0, 4, 4, 4), "arrivals": arrivals}
        yield {"kind": "publish", "draining": rng.random() < 0.02, "is_failing": self.failed_share > 0.5, "rates": rates}
        monsoon = {"kind": "monsoon", "growth": pick(0, 0, 2), "links": self.links, "outages": self.outages}
        if rng.random() < 0.01:
            scope = pick({}, {"scope": "zone", "name": pick(*ZONES)}, {"scope": "node", "name": "mumbai-0"})
            monsoon["override"] = {"level": pick(None, 0, 1, 2, 3, 4), "for_s": pick(5, 20)} | scope
        yield monsoon | {"answered": self.answered, "failed_share": self.failed_share}
        places = {(pick("", *ZONES), pick("", "jio", "bsnl"), index): rng.randrange(50) for index in range(4)}
        names, watching = {"/live/1600.m3u8": "/live/"}, {"/live/": 30, "/film/": 10}
        yield {"kind": "capped", "places": places, "names": names, "watching": watching}
        for _ in range(pick(1, 4, 8)):
            yield self.session()
            if rng.random() < 0.1:
                yield {"kind": "followers", "of": self.number, "followers": pick(1, 5)}

    def steps(self):
        names = ("300.m3u8", "main.m3u8", "1.ts")
        contents = {stream + name: content for stream, content in STREAMS.items() for name in names}
        self.number = 0
        for tick in range(400):
            if self.rng.random() < 0.03:
                self.change_weather()
            view = self.view()
            for step in self.half_second(tick):
                self.number += 1
                self.now += self.pick(0.001, 0.001, 0.01, 0.06)
                cap = self.agreed.get(("mumbai", ""), (None,))[0]
                yield step | {
                    "number": self.number, "now": self.now, "wall": self.now + 10**9, "view": view,
                    "viewers": self.viewers, "agreed": self.agreed, "zone_kbps": cap, "others_kbps": self.others_kbps,
                    "reroutes": self.reroutes, "contents": contents, "lag_s": self.lag_s,
                }  # fmt: skip
            self.now += 0.35


if __name__ == "__main__":
    for seed in range(int(sys.argv[2])):
        inventor = Inventor(seed)
        with Path(sys.argv[1], f"{seed}.trace").open("wb") as file:
            for item in (inventor.head, *inventor.steps()):
                pickle.dump(item, file)
