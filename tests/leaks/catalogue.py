"""An origin with the same programme in many formats, and a player that follows every URI that it is given."""

import gzip
import html
import json
import re
from base64 import b64decode
from urllib.parse import urljoin, urlsplit
from xml.etree import ElementTree

from yarl import URL

HLS = {"Content-Type": "application/vnd.apple.mpegurl"}
DASH = {"Content-Type": "application/dash+xml"}
MULTIVARIANT = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="hi",URI="{at}audio/{name}"
#EXT-X-STREAM-INF:BANDWIDTH=500000,AUDIO="a"
{at}video/{name}
"""
MEDIA = """#EXTM3U\r
#EXT-X-TARGETDURATION:2
#EXT-X-KEY:METHOD=AES-128,URI="{at}1.key"
#EXT-X-MAP:URI="{at}init.mp4"\r
#EXTINF:2,
{at}1.m4s
{more}#EXTINF:2,\r
{at}2.m4s#t=2\r
#EXT-X-ENDLIST
"""
BREAKS = """#EXT-X-DATERANGE:ID="1",CLASS="com.apple.hls.interstitial",X-ASSET-URI="one/ad.m3u8"
#EXT-X-DATERANGE:ID="2",CLASS="com.apple.hls.interstitial",X-ASSET-LIST="list.json"
"""
PERIOD = """<Period>{}<AdaptationSet bitstreamSwitching="true">
<SegmentTemplate media="{at}$Number$.m4s" initialization="{at}init.mp4"/><Representation id="v"/>
</AdaptationSet></Period>"""
MPD = '<?xml version="1.0"?>\n<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="{}" maxSegmentDuration="PT2S">{}</MPD>'
PATCH = '<Patch xmlns="urn:mpeg:dash:schema:mpd-patch:2020"><replace sel="/MPD/PatchLocation[1]">{}</replace></Patch>'
PICTURES = ("1.jpg#xywh=0,0,16,9", "../thumbnails/2#xywh=0,0,16,9", "/live/thumbnails/3.PNG")
# Each format has a folder below /live/, and its first playlist there.
FORMATS = {
    "hls": "main.m3u8",
    "absolute": "main.m3u8",
    "nameless": ".m3u8",
    "typed": "Manifest(format=m3u8)",
    "gzip": "main.m3u8",
    "redirected": "main.m3u8",
    "breaks": "main.m3u8",
    "variables": "main.m3u8",
    "thumbnails": "seek.vtt",
    "dash": "main.mpd",
    "dash-absolute": "manifest",
    "patched": "main.mpd",
}
ENTRIES = ("{path}?", "/v1/route?path={quoted}&", "/v1/route{path}?")


class Catalogue:
    """The files of all formats, at an origin whose paths begin with `root`."""

    def __init__(self, origin, root):
        self._origin, self._root = origin, root
        self.media = {name: set() for name in FORMATS}  # the bodies that a player must get
        for name in ("hls", "absolute", "nameless", "typed", "gzip", "breaks"):
            self._hls(name, f"/live/{name}/")
        self._hls("redirected", "/live/redirected/session/")
        location = {"Location": f"{root}/live/redirected/session/main.m3u8"}
        origin.serve(f"{root}/live/redirected/main.m3u8", status=302, headers=location)
        self._dash()
        self._variables("/live/variables/")
        cues = "".join(f"\n0{n}:00.000 --> 0{n}:59.000\r\n{uri}\r\n" for n, uri in enumerate(PICTURES))
        self._serve("/live/thumbnails/seek.vtt", f"WEBVTT\n{cues}", {"Content-Type": "text/vtt"})
        self._media("thumbnails", "/live/thumbnails/", "1.jpg", "2", "3.PNG")

    def _serve(self, path, text, headers, *, is_gzip=False):
        body = gzip.compress(text.encode()) if is_gzip else text.encode()
        encoding = {"Content-Encoding": "gzip"} if is_gzip else {}
        self._origin.serve(self._root + path, body, {**headers, **encoding, "Cache-Control": "max-age=60"})

    def _media(self, form, folder, *names):
        for name in names:
            self.media[form].add(body := f"bytes of {folder}{name}".encode())
            self._origin.serve(self._root + folder + name, body, {"Cache-Control": "max-age=60"})

    def _hls(self, form, folder):
        name, is_absolute = FORMATS[form], form == "absolute"
        text = MULTIVARIANT.format(at=self._root + folder if is_absolute else "", name=name)
        self._serve(folder + name, text, HLS, is_gzip=form == "gzip")
        playlists = {f"{folder}audio/": (name, ""), f"{folder}video/": (name, BREAKS * (form == "breaks"))}
        if form == "breaks":
            playlists |= {f"{folder}video/{one}/": ("ad.m3u8", "") for one in ("one", "two")}
            assets = json.dumps({"ASSETS": [{"URI": "two/ad.m3u8", "DURATION": 4}]}).replace("/", "\\/")
            self._serve(f"{folder}video/list.json", assets, {"Content-Type": "application/json"})
        for below, (file, more) in playlists.items():
            text = MEDIA.format(at=self._root + below if is_absolute else "", more=more)
            self._serve(below + file, text, HLS, is_gzip=form == "gzip")
            self._media(form, below, "1.key", "init.mp4", "1.m4s", "2.m4s")

    def _variables(self, folder):
        def defining(text, *variables):
            return text.replace(
                "#EXT-X-", "".join(f"#EXT-X-DEFINE:{one}\n" for one in variables) + "#EXT-X-", 1
            )

        text = MULTIVARIANT.format(at="{$base}", name="v.m3u8")
        self._serve(f"{folder}main.m3u8", defining(text, f'NAME="base",VALUE="{self._root}{folder}"'), HLS)
        for name, at in (("audio", "{$base}audio/"), ("video", "{$own}")):
            text = defining(MEDIA.format(at=at, more=""), 'IMPORT="base"', 'NAME="own",VALUE="../video/"')
            self._serve(f"{folder}{name}/v.m3u8", text, HLS)
            self._media("variables", f"{folder}{name}/", "1.key", "init.mp4", "1.m4s", "2.m4s")

    def _dash(self):
        segments = ("init.mp4", "1.m4s", "2.m4s")
        self._serve(
            "/live/dash/main.mpd", MPD.format("static", PERIOD.format("<BaseURL>v/</BaseURL>", at="")), DASH
        )
        self._media("dash", "/live/dash/v/", *segments)
        period = PERIOD.format("", at=f"{self._root}/live/dash-absolute/")
        self._serve("/live/dash-absolute/manifest", MPD.format("static", period), DASH)
        self._media("dash-absolute", "/live/dash-absolute/", *segments)
        text = MPD.format("dynamic", "<PatchLocation>1.mpp</PatchLocation>" + PERIOD.format("", at=""))
        self._serve("/live/patched/main.mpd", text, DASH)
        patch = {"Content-Type": "application/dash-patch+xml"}
        self._serve("/live/patched/1.mpp", PATCH.format("<PatchLocation>2.mpp</PatchLocation>"), patch)
        self._serve(
            "/live/patched/2.mpp", PATCH.format(PERIOD.format("<BaseURL>next/</BaseURL>", at="")), patch
        )
        self._media("patched", "/live/patched/", *segments)
        self._media("patched", "/live/patched/next/", *segments)


async def play(http, url, headers, loaded=None):
    """Request a URL, and all that it leads to, at every pathway. Return the bodies of the media.

    `loaded` is the document at the URL, if the player has it already.
    """
    media, seen, urls, variables = set(), set(), [url], {}
    if loaded:
        urls = uris_in(url, loaded, variables)
    while urls:
        url = urls.pop().partition("#")[0]
        if (place := urlsplit(url)[:3]) in seen:
            continue
        seen.add(place)
        async with http.get(URL(url, encoded=True), headers=headers) as response:
            body = await response.read()
            assert response.status in (200, 206), f"{response.status} for {response.url}: {body[:200]}"
            found = uris_in(str(response.url), body, variables)
        if found is None:
            media.add(body)
        urls += found or []
    return media


def steering_server(uri):
    """The URI itself, or the server that the manifest in a data URI names."""
    return json.loads(b64decode(uri.partition(",")[2]))["RELOAD-URI"] if uri.startswith("data:") else uri


def uris_in(url, body, variables):
    """The URLs in a document; None for media."""
    text = body.decode()
    if text.startswith("WEBVTT"):
        return [urljoin(url, uri) for uri in re.findall(r"-->.*\n(\S+)", text)]
    if text.startswith("#EXTM3U"):
        variables |= re.findall(r'NAME="(\w+)",VALUE="([^"]*)"', text)
        text = re.sub(r"\{\$(\w+)\}", lambda found: variables[found[1]], text)
        uris = re.findall(r'(?:URI|LIST)="([^"]+)"', text)
        uris = [steering_server(uri) for uri in uris]
        return [urljoin(url, uri) for uri in uris + re.findall(r"(?m)^[^#\s]\S*", text)]
    if text.startswith("{"):
        return [urljoin(url, asset["URI"]) for asset in json.loads(text).get("ASSETS", ())]
    if not text.startswith("<"):
        return None
    root = ElementTree.fromstring(text)
    links = re.findall(r"<(?:PatchLocation|Location|ContentSteering)\b[^>]*>([^<]+)", text)
    return [urljoin(url, html.unescape(link)) for link in links] + _segments(root, [url])


def _segments(element, bases):
    own = [urljoin(base, one.text) for base in bases for one in element.findall("{*}BaseURL")] or bases
    uris = [element.get("initialization"), *(element.get("media", "").replace("$Number$", n) for n in "12")]
    found = [urljoin(base, uri) for base in own for uri in uris if uri]
    return found + [url for child in element for url in _segments(child, own)]
