"""The HTTP requests that purge objects at other CDNs, and what their responses mean.

Inside the cluster, the paths of a service may begin with a scope (`SCOPE` and a name), which viewers and other CDNs
never see. A purge by prefix may leave out longer prefixes. A soft purge marks objects as stale, and does not remove
them.
"""

import asyncio
import time
from email.utils import parsedate_to_datetime
from enum import StrEnum
from typing import NamedTuple
from urllib.parse import quote, urlsplit

import aiohttp
from yarl import URL

from edge.cache.purge import Purge, split_prefix
from edge.config.cdns import Cdn
from edge.config.service_prefixes import service_prefixes
from edge.config.services import SCOPE, ServiceTable
from edge.model import ConfigError
from edge.net.text_files import read_text

TIMEOUT_S = 10.0  # of one request
RETRY_AFTER_MAX_S = 3600.0
FASTLY_API = "https://api.fastly.com"
_TRY_AGAIN = frozenset((408, 429))  # and all errors of the server


class CdnOutcome(StrEnum):
    """What has become of a purge at a CDN. The values appear in answers of the admin port and in metrics."""

    DONE = "done"
    PARTIAL = "partial"  # the CDN has accepted it, but may have kept some objects
    FAILED = "failed"
    DROPPED = "dropped"  # too many purges were waiting
    UNSUPPORTED = "unsupported"  # the CDN has no request for it
    PENDING = "pending"  # it will be sent again


class PurgeRequest(NamedTuple):
    """The HTTP request that purges something at a CDN."""

    method: str
    url: str
    headers: dict[str, str]


class Attempt(NamedTuple):
    """The result of one request."""

    outcome: CdnOutcome
    problem: str = ""
    retry_after_s: float = 0.0  # as the CDN demands


class UnsupportedError(Exception):
    """A CDN has no request for a purge. The text says why, and what to do instead."""


def worse(first: dict[str, str] | None, second: dict[str, str]) -> dict[str, str]:
    """Of the states of two purges at one CDN, the one that stands for both: pending, a failure, partial, done."""
    ranks: dict[str, int] = {CdnOutcome.DONE: 0, CdnOutcome.PARTIAL: 1, CdnOutcome.PENDING: 3}
    return max(first or second, second, key=lambda state: ranks.get(state["outcome"], 2))


def concerns(cdn: Cdn, purge: Purge, services: ServiceTable) -> bool:
    """Whether a CDN may have objects that a purge matches."""
    if purge.what == "tag":
        return True
    path, left_out = split_prefix(purge.value) if purge.what == "prefix" else (purge.value, ())
    if cdn.serves(_service_name(path, services)):
        return True
    if purge.what != "prefix":
        return False
    # A short prefix, such as `/`, also matches the objects of services whose own prefixes begin with it.
    served = (service for service in services.services if cdn.serves(service.name))
    return any(
        prefix.startswith(path) and not prefix.startswith(left_out)
        for service in served
        for prefix in service_prefixes(services, service, "/")
    )


def purge_request(cdn: Cdn, purge: Purge, services: ServiceTable, token: str) -> PurgeRequest:
    """The request for a purge. CDNs with `purge = "http"` get `PURGE /folder/*`, as nodes do.

    Raises:
        UnsupportedError: there is none, or only one that would empty the CDN although that was not asked for.
    """
    if cdn.purge == "none":
        raise UnsupportedError('its setting purge is not set; use "external" if you purge it yourself')
    path = "" if purge.what == "tag" else _as_viewers_see_it(purge, services)
    is_everything = purge.what == "prefix" and path == "/"
    # At the CDN, the prefix `/` matches all services. That is sent only for a hard purge that means all of them.
    if is_everything and (purge.soft or not _covers(purge, cdn, services)):
        raise UnsupportedError("it would have to remove all of its objects; purge tags or URLs instead")
    if cdn.purge == "http":
        return _http_request(cdn, purge, path, token)
    return _fastly_request(cdn, purge, path, token)


def _http_request(cdn: Cdn, purge: Purge, path: str, token: str) -> PurgeRequest:
    if purge.what == "tag":
        raise UnsupportedError("it cannot purge by tag")
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    target = f"{path}*" if purge.what == "prefix" else path
    server = (cdn.purge_url or cdn.url).rstrip("/")
    return PurgeRequest("PURGE", server + target, headers | _soft_header(purge))


def _fastly_request(cdn: Cdn, purge: Purge, path: str, token: str) -> PurgeRequest:
    """Fastly's API can purge a URL, a tag, or everything."""
    api = (cdn.purge_url or FASTLY_API).rstrip("/")
    headers = {"Fastly-Key": token} | _soft_header(purge)
    if purge.what == "url":
        url = urlsplit(cdn.url)
        return PurgeRequest("POST", f"{api}/purge/{url.netloc}{url.path.rstrip('/')}{path}", headers)
    if purge.what == "prefix" and path != "/":
        raise UnsupportedError("it cannot purge by prefix; purge tags or URLs instead")
    if not cdn.fastly_service:
        raise UnsupportedError(f"it cannot purge by {purge.what} without fastly_service")
    action = f"purge/{quote(purge.value, safe='')}" if purge.what == "tag" else "purge_all"
    return PurgeRequest("POST", f"{api}/service/{cdn.fastly_service}/{action}", headers)


def _soft_header(purge: Purge) -> dict[str, str]:
    return {"Fastly-Soft-Purge": "1"} if purge.soft else {}


def read_purge_token(cdn: Cdn) -> str:
    """The token for purges at a CDN; empty if it has none.

    Raises:
        ConfigError: its file cannot be read.
    """
    file = cdn.purge_token_file
    return read_text(file, f"cdns.{cdn.name}.purge_token_file").strip() if file else ""


async def send(http: aiohttp.ClientSession, cdn: Cdn, purge: Purge, services: ServiceTable) -> Attempt:
    """Send a purge once. The outcome is `PENDING` after a failure that may pass, so that the caller tries again."""
    try:
        token = await asyncio.to_thread(read_purge_token, cdn) if cdn.purge_token_file else ""
        method, url, headers = purge_request(cdn, purge, services, token)
        async with http.request(
            method, URL(url, encoded=True), headers=headers, allow_redirects=False
        ) as response:
            status = response.status
            retry_after = response.headers.get("Retry-After", "")
    except UnsupportedError as error:
        return Attempt(CdnOutcome.UNSUPPORTED, str(error))
    except TimeoutError:
        return Attempt(CdnOutcome.PENDING, f"no answer within {TIMEOUT_S:g} s")
    except (aiohttp.ClientError, ConfigError, ValueError) as error:  # ValueError: a line break in the token
        return Attempt(CdnOutcome.PENDING, str(error) or type(error).__name__)
    if status < 300 or (status == 404 and cdn.purge == "http"):  # some servers say so if nothing was stored
        left = _may_be_left(cdn, purge)
        return (
            Attempt(CdnOutcome.PARTIAL, f"status {status}; {left}; see purge_covers")
            if left
            else Attempt(CdnOutcome.DONE)
        )
    if status >= 500 or status in _TRY_AGAIN:
        return Attempt(
            CdnOutcome.PENDING, f"status {status}", min(RETRY_AFTER_MAX_S, _seconds_of(retry_after))
        )
    return Attempt(CdnOutcome.FAILED, f"status {status}")


def _may_be_left(cdn: Cdn, purge: Purge) -> str:
    """What a CDN may still have after it has accepted a purge; empty if nothing.

    Its response does not tell. So only what the operator has listed in the setting `purge_covers` counts as purged.
    """
    if purge.what == "url" and "?" not in purge.value and "queries" not in cdn.purge_covers:
        return "copies with a query may be left"
    if purge.what == "prefix" and cdn.purge == "http" and "prefixes" not in cdn.purge_covers:
        return "it may have taken * for a file name"
    if purge.what == "tag" and "tags" not in cdn.purge_covers:
        return "objects with only a Cache-Tag are left"
    return ""


def _seconds_of(retry_after: str) -> float:
    """Read Retry-After, which has seconds or a date (RFC 9110 §10.2.3); 0 if it is invalid."""
    if retry_after.isascii() and retry_after.isdigit():
        return float(retry_after)
    try:
        return max(0.0, parsedate_to_datetime(retry_after).timestamp() - time.time())
    except ValueError, OverflowError:
        return 0.0


def _as_viewers_see_it(purge: Purge, services: ServiceTable) -> str:
    """The path of a purge without the scope of its service. CDNs cannot leave out longer prefixes."""
    path = split_prefix(purge.value)[0] if purge.what == "prefix" else purge.value
    service = services.of_path(path)
    return path.removeprefix(service.scope if service else "") or "/"


def _covers(purge: Purge, cdn: Cdn, services: ServiceTable) -> bool:
    """Whether a purge by prefix matches all objects that a CDN may have."""
    prefix, left_out = split_prefix(purge.value)
    if any(cdn.serves(_service_name(path, services)) for path in left_out):
        return False
    if not prefix.startswith(SCOPE):  # it is not limited to one service
        return True
    served = cdn.services or [service.name for service in services.services]
    return list(served) == [_service_name(prefix, services)]


def _service_name(path: str, services: ServiceTable) -> str:
    service = services.of_path(path)
    return service.name if service else ""
