"""Judges the addresses to which the cluster sends viewers."""

import ipaddress

from edge.doctor.report import Diagnosis
from edge.doctor.transport import NoReplyError
from edge.doctor.urls import host_of, origin_of, shown

LOOPBACK, PRIVATE, PUBLIC = range(3)  # from how far an address can be reached
REDIRECT = "a redirect"
_REMEDY = (
    "Set public.advertise of that node (or its zone address, or steering.server) to a URL that viewers reach"
)


def reach_of(address: str) -> int | None:
    """`LOOPBACK`, `PRIVATE` or `PUBLIC`; None for a name."""
    try:
        parsed = ipaddress.ip_address("127.0.0.1" if address == "localhost" else address)
    except ValueError:
        return None
    parsed = getattr(parsed, "ipv4_mapped", None) or parsed
    if parsed.is_loopback or parsed.is_unspecified:
        return LOOPBACK
    return PUBLIC if parsed.is_global else PRIVATE


class Addresses:
    """Compares addresses with that of `entry`, the URL at which the viewer begins."""

    def __init__(self, report: Diagnosis, entry: str) -> None:
        self._report = report
        self._entry = origin_of(entry)
        self._entry_reach: int | None = None
        self._reached: set[str] = set()

    def may_request(self, url: str, source: str) -> bool:
        """Check a URL that `source`, e.g. "a redirect", has named. One that viewers cannot reach is not requested."""
        origin = origin_of(url)
        if self._entry.startswith("https:") and origin.startswith("http:"):
            self._report.add(
                "problem",
                "addresses",
                f"Viewers begin with https, but {source} names {origin}. Browsers block that as mixed content.",
                f"{_REMEDY} with https. If the origin writes such URLs into playlists, make them relative.",
                cause=f"scheme {origin}",
            )
        elif self._entry.startswith("http:") and origin.startswith("https:") and source == REDIRECT:
            text = (
                f"Viewers begin with http, but {source} names {origin}. Media3 does not follow it by default."
            )
            self._report.add("warning", "addresses", text, "Give players a URL with https.", cause="to https")
        return self._is_within_reach(origin, host_of(url), source)

    def on_reply(self, url: str, server_address: str, source: str) -> None:
        """Check the address that the host of a URL had."""
        if (origin := origin_of(url)) == self._entry:
            self._entry_reach = reach_of(server_address)
        elif self._is_within_reach(origin, server_address, source):
            self._reached.add(origin)

    def on_failure(self, url: str, error: NoReplyError, source: str) -> None:
        """Say that a URL gave no response."""
        origin = origin_of(url)
        if error.is_connected:
            text = f"{shown(url)}: {error}."
            remedy = "Check the scheme and the port, the log of that node, and `edge origins`."
        elif origin == self._entry:
            text = f"{origin} cannot be reached: {error}."
            remedy = (
                "Check the URL and its DNS records, that the node runs at its public.bind, and firewalls."
            )
        else:
            text = f"{origin}, which {source} names, cannot be reached: {error}."
            remedy = f"{_REMEDY}, and open its port in firewalls."
        self._report.add("problem", "addresses", text, remedy, cause=origin)

    def summarize(self) -> None:
        """Say how many other addresses have answered."""
        if self._reached:
            text = f"All addresses to which viewers are sent answer ({len(self._reached)} besides the first)."
            self._report.add("ok", "addresses", text)

    def _is_within_reach(self, origin: str, address: str, source: str) -> bool:
        reach = reach_of(address)
        if origin == self._entry or reach is None or self._entry_reach is None or reach >= self._entry_reach:
            return True
        kind = "a loopback address" if reach == LOOPBACK else "a private address"
        text = (
            f"{origin}, which {source} names, is {kind}. Viewers who come to {self._entry} cannot reach it."
        )
        self._report.add("problem", "addresses", text, f"{_REMEDY}.", cause=origin)
        return False
