"""The requests with which a player starts a live stream."""

import re
from urllib.parse import urljoin
from xml.etree import ElementTree

import aiohttp

from http_client import fetch

_TIMEOUT = aiohttp.ClientTimeout(total=10)


class StartError(Exception):
    """A request of the start has failed."""


async def newest_media(http, url):
    """The URLs of the initialization segment and of the newest segment of the first video rendition."""
    text = (await load(http, url)).decode()
    if url.endswith(".mpd"):
        return [urljoin(url, uri) for uri in _newest_of_mpd(text)]
    url = urljoin(url, _uris(text)[0])
    text = (await load(http, url)).decode()
    return [urljoin(url, uri) for uri in (re.search(r'#EXT-X-MAP:URI="(.*?)"', text)[1], _uris(text)[-1])]


async def load(http, url):
    """The body of a 200; otherwise StartError."""
    try:
        answer = await fetch(http, url, timeout=_TIMEOUT)
    except (aiohttp.ClientError, TimeoutError) as error:
        raise StartError(f"{error!r} for {url}") from None
    if answer.status != 200:
        raise StartError(f"{answer.status} for {url}")
    return answer.body


def _uris(playlist):
    return [line for line in playlist.splitlines() if line and not line.startswith("#")]


def _newest_of_mpd(text):
    adaptation_set = ElementTree.fromstring(text).find(".//{*}AdaptationSet")
    template = adaptation_set.find(".//{*}SegmentTemplate")
    count = sum(1 + int(one.get("r", 0)) for one in template.iterfind(".//{*}S"))
    number = int(template.get("startNumber")) + count - 1
    name = adaptation_set.find("{*}Representation").get("id")
    uris = (template.get("initialization"), template.get("media").replace("$Number$", str(number)))
    return [uri.replace("$RepresentationID$", name) for uri in uris]
