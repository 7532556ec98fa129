"""Sends the rows of the table to a node in some state, and records all that viewers and operators can see."""

import asyncio
import json
import re
import time
from collections import Counter
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from urllib.parse import urljoin

import aiohttp
from aiohttp import web
from yarl import URL

from cache.large_files import LargeFile
from conformance.paid import paid_settings
from edge.app import Node
from edge.config.signing import KeysFile
from edge.public.signing.container import claim_for_prefix
from edge.public.viewers.request_log import cache_result
from edge.state.viewers.active import Viewers
from http_client import fetch
from nginx.site import Site, flags_seen, nodes_for_viewers, workers_know_of_full_volume
from parity.table import FILM_BYTES, SERVICES, SITE
from public.signing.signer import HOST
from running_node import Running
from volumes import fill_up
from wait import PATIENCE_S, until

STATES = ("runs", "starts", "drains", "is dead", "has a full disk")
_HELD_S = 0.5  # in which nothing may be answered; a slow machine only makes that easier
_OF_CONNECTION = {"Connection", "Content-Length", "Date", "Transfer-Encoding"}  # the body is compared instead
_HIT_OR_MISS = {"cache", "line cache", "header Age", "header Cache-Status"}
_FILM = LargeFile(FILM_BYTES)


class RowObjects:
    """Has the objects of all rows. Those in `changed` folders have a second version."""

    def __init__(self):
        self.changed = set()

    async def __call__(self, request):
        folder, _, name = request.path.rpartition("/")
        version = "new" if f"{folder}/" in self.changed else "old"
        fields = {"Cache-Control": "public, max-age=600", "ETag": f'"{version}"'}
        site = request.headers.get("Origin")
        if "/own/" in request.path:  # only one site may read these
            fields["Vary"] = "Origin"
            site = SITE if site in (None, SITE) else None
        if site:
            fields |= {"Access-Control-Allow-Origin": site, "Access-Control-Allow-Credentials": "true"}
        if name == "film.mp4":
            film = LargeFile(0, **fields, **{"Content-Type": "video/mp4"})
            film.body = _FILM.body
            with suppress(ConnectionError):  # the node has seen how large it is
                return await film(request)
            return web.Response()
        if name == "7.m4s":
            return web.Response(body=version.encode(), headers=fields | {"Content-Type": "video/mp4"})
        # A live playlist lists no object of a row, because the node would prefetch it.
        is_live = "/live/" in folder
        names = ("other.m4s",) if is_live else ("7.m4s", "film.mp4", f"{version}.m4s")
        text = "#EXTM3U\n#EXT-X-TARGETDURATION:9\n" + "".join(f"#EXTINF:9,\n{one}\n" for one in names)
        text += "" if is_live else "#EXT-X-ENDLIST\n"
        return web.Response(body=text.encode(), headers=fields | {"Content-Type": "application/x-mpegurl"})


class Observer:
    """The node pune with one backend, beside the node delhi."""

    def __init__(self, backend, folder, origin, signer, logins, monkeypatch):
        self.backend, self._folder, self._volume = backend, folder, folder / "volume"
        self._origin, self._objects = origin, RowObjects()
        self._running, self._counted = Running(origin.url), Counter()
        self._serves_from = 0.0  # after a restart
        everything = claim_for_prefix(f"{HOST}/")
        self._tokens = {
            "good": signer.token(sub="asha", cdniuc=everything, exp=2**32),
            "revoked": signer.token(sub="thief", cdniuc=everything, exp=2**32),
            "expired": signer.token(exp=1000),
        }
        services, self._by_format = SERVICES, {}
        for login in logins:
            name, query = login.format, login.token("/*", exp=2**32)
            services += f'[[services]]\nname = "{name}"\npaths = ["/{name}/"]\n{login.rules}'
            self._by_format[name] = {
                "query": query,
                "cookies": login.cookies(query),
                "value": query.partition("=")[2],
            }
        self._settings = paid_settings(folder, origin, signer, services) | {
            "signing__required_prefixes": "/required/",
            "nginx__recorded": "/vod/,/paid/vod/",
            "cache__disk_path": str(self._volume / "disk"),
            "cache__peer_fill": "false",
            "cache__fill_timeout_s": str(PATIENCE_S),
            "prewarm__enabled": "false",
        }
        record = Viewers.record

        def count(viewers, name, *more, **options):
            self._counted[name.partition(" ")[2]] += 1
            return record(viewers, name, *more, **options)

        monkeypatch.setattr(Viewers, "record", count)

    async def observe(self, state, rows):
        """The outcome of each row, and how the node's counters have changed."""
        self._origin.otherwise = self._objects
        async with self._started():
            await self._store(rows)
            sending = await self._enter(state, rows)
            answers = await sending
            lines = await self._logged(answers) if state != "is dead" else {}
            outcomes = {
                row: self._outcome(row, answer, lines.get(str(row))) for row, answer in answers.items()
            }
            return outcomes, self._counters() - self._before

    @asynccontextmanager
    async def _started(self):
        client = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=0),
            cookie_jar=aiohttp.DummyCookieJar(),
            headers={"Accept-Encoding": "gzip, deflate"},  # only the embedded cache has zstd (caching.md)
        )
        async with client as self._http, AsyncExitStack() as stack:
            stack.push_async_callback(self._running.end)
            self.delhi = await self._running.start("delhi", **self._settings | {"cache__disk_path": ""})
            own = {"log__access_path": str(self._folder / "log"), "node__drain_s": "50"}
            own["public__zone_advertise"] = "http://pune.example.com"
            self._site = Site(self._volume / "shared", "", self._http, **self._settings | own)
            self._site.settings["cache__backend"] = self.backend
            await self._start_pune()
            if (
                self.backend == "nginx"
            ):  # after the node, so that it has services and secrets without a reload
                stack.push_async_callback(self._site.stop_nginx)
                await self._site.start_nginx()
            await until(lambda: not self.pune._not_ready() and nodes_for_viewers(self.pune) == 2)
            yield

    async def _start_pune(self):
        settings = dict(self._site.settings)
        await self._running.start(settings.pop("node__name"), **settings)

    @property
    def pune(self):
        return self._running.nodes["pune"]

    async def _store(self, rows):
        """Let other viewers fetch the objects of hits, and the playlists by which the node knows recordings."""
        self._row_tokens = {row: self._tokens_for(row) for row in rows}
        await self._set_level(min(rows[0].rule.level, 1))
        for row in rows:
            kinds = {"playlist"} if row.rule.level == 3 and row.kind != "playlist" else set()
            for kind in kinds | ({row.kind} if row.is_stored else set()):
                answer = await self._send(*row.storing_request(self._row_tokens[row], kind))
                assert answer.status in (200, 206), (str(row), answer.body)
        await self._set_level(rows[0].rule.level)
        await self._send("GET", "/free/last", {"User-Agent": "last"})
        await until(
            lambda: self._counted["last"] and self.pune.traffic.requests_total == self._counted.total()
        )

    def _tokens_for(self, row):
        guard, service = self.pune.serving.signing, row.folder.split("/")[1]

        def seal(token):
            return str(
                guard.seals.seal(token, guard.verifiers.of(KeysFile()).verify(token), service, row.folder)
            )

        return self._tokens | {
            **self._by_format.get(service, {}),
            "sealed": seal(self._tokens["good"]),
            "sealed_revoked": seal(self._tokens["revoked"]),
        }

    async def _set_level(self, level):
        if level:
            self.delhi.monsoon.order_override({"scope": "node", "name": "pune", "level": level})
            await self._has_level(level)

    async def _has_level(self, level):
        await until(lambda: self.pune.monsoon.level == level)
        if level and self.backend == "nginx":
            await until((self._site.folder / "flags" / ("recorded" if level == 3 else "capped")).exists)
            await flags_seen()

    async def _order(self, rows):
        """Revoke and purge, at the other node."""
        await self.delhi.revoker.order({"subscribers": ["thief"]})
        self._objects.changed = {row.folder for row in rows if row.rule.is_purged}
        for folder in self._objects.changed:
            await self.delhi.events.create_purge({"prefix": folder})

    async def _enter(self, state, rows):
        """Bring the node into a state, and begin to send the rows."""
        if state == "starts":
            return await self._restart(rows)
        await self._order(rows)
        purges = self.pune.gossip.purges
        await until(lambda: purges.confirmed == purges.streams.serial > len(self._objects.changed))
        if state == "drains":
            self._running._stops["pune"].set()
            await until(lambda: self.pune._not_ready() == "draining")
        elif state == "is dead":
            await self._running.crash("pune")
        elif state == "has a full disk":
            fill_up(self._volume)
            await until(lambda: self.backend != "nginx" or workers_know_of_full_volume(self.pune))
        await flags_seen()
        self._before = self._counters()
        return asyncio.create_task(self._send_rows(rows, at_once=False))

    async def _restart(self, rows):
        """The node misses the orders, and is slow to catch up. Meanwhile the requests arrive."""
        may_catch_up, former = asyncio.Event(), self.pune

        class SlowNode(Node):
            async def _catch_up(self):
                await may_catch_up.wait()
                await super()._catch_up()

        await self._running.crash("pune")
        await self._order(rows)
        self._running.node_classes["pune"] = SlowNode
        starting = asyncio.create_task(self._start_pune())
        await until(lambda: self.pune is not former and not self._site.is_vouched())
        await until(lambda: self.backend != "nginx" or self.pune.backend.workers.is_ready)
        await self._has_level(rows[0].rule.level)
        await flags_seen()
        self._before, self._serves_from = self._counters(), float("inf")
        sending = asyncio.create_task(self._send_rows(rows, at_once=True))
        await asyncio.sleep(_HELD_S)
        self._serves_from = time.monotonic()
        may_catch_up.set()
        await starting
        return sending

    async def _send_rows(self, rows, *, at_once):
        requests = [self._send(*row.request(self._row_tokens[row])) for row in rows]
        answers = await asyncio.gather(*requests) if at_once else [await one for one in requests]
        return dict(zip(rows, answers, strict=True))

    async def _send(self, method, target, fields):
        url = URL(self._site.url + target, encoded=True)
        answer = await fetch(self._http, url, method, headers=fields, allow_redirects=False)
        answer.is_early = time.monotonic() < self._serves_from
        return answer

    async def _logged(self, answers):
        """The line of each viewer, once the node has all of them and has counted them."""

        def read():
            text = (self._folder / "log").read_text()
            lines = [json.loads(line) for line in text.splitlines(keepends=True) if line.endswith("\n")]
            by_viewer = {line["user_agent"]: line for line in lines}
            return by_viewer if "end" in by_viewer and by_viewer.keys() >= set(map(str, answers)) else None

        # Its refusal is counted after all rows.
        await self._send(
            "GET", "/required/end", {"User-Agent": "end", "Cookie": "URISigningPackage=a", "Host": "a"}
        )
        await until(lambda: self.pune.serving.signing.refused["malformed"])
        lines = await until(read)
        if self.backend == "nginx":
            await until(lambda: self.pune.serving.log_lines["written"] > len(answers))
            counted = sum(self._counted[str(row)] for row in answers)
            await until(lambda: self.pune.traffic.requests_total - self._before["requests"] >= counted)
        return lines

    def _counters(self):
        serving, traffic = self.pune.serving, self.pune.traffic
        refused = serving.signing.refused | serving.places.refused | serving.overload.shed
        return Counter(refused | {"requests": traffic.requests_total, "bytes": traffic.bytes_total})

    def _outcome(self, row, answer, line):
        """The parts of what has happened, without ports, times and chance."""
        fields = {name.title(): ", ".join(answer.headers.getall(name)) for name in answer.headers}
        if "Vary" in fields:
            fields["Vary"] = ", ".join(sorted(set(fields["Vary"].split(", "))))
        if "Location" in fields:
            fields["Location"] = urljoin(self._site.url + row.folder, fields["Location"])
        if 5 <= int(fields.get("Retry-After", "0")) <= 10:
            fields["Retry-After"] = "5 to 10"
        parts = {"status": answer.status, "body": answer.body, "is_early": answer.is_early}
        parts["cache"] = cache_result(fields.get("Cache-Status", ""), answer.status)
        for name in fields.keys() - _OF_CONNECTION:
            value = fields[name].replace(self.delhi.member.public, "delhi").replace(self._site.url, "pune")
            parts[f"header {name}"] = re.sub(r"(Max-Age=|edge-moved=|load |limit )\d+", r"\1N", value)
        if line:
            parts["counted"] = self._counted[str(row)]
            parts |= {f"line {name}": line[name] for name in line.keys() - {"time", "duration_ms"}}
        if self._serves_from:  # whether the disk had an object before the crash is a matter of time
            return {name: value for name, value in parts.items() if name not in _HIT_OR_MISS}
        return parts
