"""Requests objects as a player does, and has each response checked on the way."""

from collections.abc import Mapping
from dataclasses import dataclass, field

import aiohttp

from edge.doctor import certificates, cors
from edge.doctor.addresses import REDIRECT, Addresses
from edge.doctor.report import Diagnosis
from edge.doctor.transport import NoReplyError, Reply, send
from edge.doctor.urls import origin_of, resolve, shown
from edge.http.explain import EXPLAIN

REDIRECTS_MAX = 8
SERVERS_MAX = 16  # that are remembered
_REDIRECTS = (301, 302, 303, 307, 308)


@dataclass(slots=True)
class Viewer:
    """One viewer. Its methods return None if there is no response, and the report then says why."""

    http: aiohttp.ClientSession
    report: Diagnosis
    addresses: Addresses
    entry: str  # the URL that the player was given
    site: str = ""  # origin of the player's page; empty: the player is not in a browser
    # Only for the origin of `entry`; names in title case.
    headers: Mapping[str, str] = field(default_factory=dict)
    user_agent: str = "edge-doctor"
    servers: dict[str, str] = field(default_factory=dict)  # the first URL at each origin that has answered

    async def get(self, url: str, byte_range: str = "", source: str = "a playlist") -> Reply | None:
        """Request a URL that `source` has named, and follow its redirects."""
        origin = self.site
        is_cross_site = False
        for _ in range(REDIRECTS_MAX + 1):
            is_cross_site = is_cross_site or self.site not in ("", origin_of(url))
            headers = {"Referer": f"{self.site}/"} if self.site else {}
            headers |= {"Origin": origin} if is_cross_site else {}
            own = {**(self.headers if origin_of(url) == origin_of(self.entry) else {}), EXPLAIN: "1"}
            own |= {"Range": f"bytes={byte_range}"} if byte_range else {}
            if (reply := await self.request("GET", url, headers | own, source)) is None:
                return None
            is_new = origin_of(url) not in self.servers and len(self.servers) < SERVERS_MAX
            if is_new:
                self.servers[origin_of(url)] = url
            if is_cross_site and reply.status < 400:
                may_read = cors.check_response(
                    self.report, self.site, origin, reply, with_cookies="Cookie" in own
                )
                if (
                    may_read
                    and is_new
                    and (preflight := await self.request("OPTIONS", url, headers | cors.PREFLIGHT, source))
                ):
                    cors.check_preflight(self.report, origin, preflight)
            if reply.status not in _REDIRECTS:
                return reply
            try:
                location = resolve(url, reply.headers["Location"])
            except KeyError, ValueError:
                return self._bad_redirect(f"{shown(url)} redirects to something that is not a URL for HTTP.")
            origin = cors.origin_after_redirect(self.site, origin, url, location)
            url = location
            source = REDIRECT
        return self._bad_redirect(f"{shown(url)} is still redirected after {REDIRECTS_MAX} redirects.")

    async def request(self, method: str, url: str, headers: Mapping[str, str], source: str) -> Reply | None:
        """Send one request."""
        if not self.addresses.may_request(url, source):
            return None
        try:
            reply = await send(self.http, method, url, {"User-Agent": self.user_agent, **headers})
        except NoReplyError as error:
            if error.verify_code:
                certificates.report_refused(self.report, url, error)
            else:
                self.addresses.on_failure(url, error, source)
            return None
        self.addresses.on_reply(url, reply.server_address, source)
        certificates.check_expiry(self.report, reply)
        return reply

    def _bad_redirect(self, text: str) -> Reply | None:
        remedy = (
            "Check public.advertise of the nodes, and the redirects of the origin and of proxies in front."
        )
        self.report.add("problem", "playback", text, remedy, cause="redirect")
        return None
