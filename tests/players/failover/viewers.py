"""Real players in a Chromium on the viewers' host. Records their requests and stalls, beside a control."""

import re
import shlex
import shutil
import time
from contextlib import asynccontextmanager
from dataclasses import dataclass

from playwright.async_api import async_playwright

from needs import CHROMIUM
from players.browser import library_of
from players.control import PLAYER, control_at
from players.failover.machines import VIEWERS
from players.packages import ROOT
from wait import PATIENCE_S


def published_options(player, file="players.md"):
    """The code that a page of the documentation gives for a player."""
    page = (ROOT / "docs" / file).read_text()
    return re.search(rf"^##+ {re.escape(player)}\n.*?^```js\n(.*?)^```", page, re.DOTALL | re.MULTILINE)[1]


@dataclass
class Request:
    """A request of a player, as the browser saw it."""

    url: str
    began_at: float
    redirects: int = 0
    status: int = 0
    protocol: str = ""
    node: str = ""  # that answered it
    received_bytes: int = 0  # of the body
    outcome: str = ""  # "complete", or the browser's error; empty while it is in flight
    ended_at: float = 0.0

    def describe(self, since):
        """A line with times from `since` on."""
        end = f"{self.ended_at - since:.2f} s {self.outcome}" if self.outcome else "now"
        answer = f"{self.status} {self.node} {self.received_bytes} bytes"
        return f"    {self.began_at - since:.2f} s to {end}: {self.url} {answer}"

    @property
    def is_video(self):
        return bool(re.search(r"/video-\w+/\d+\.m4s", self.url))


class Viewer:
    """A player with connections of its own. `stream` is the folder of its playlist, `scheme` that of the nodes."""

    def __init__(self, player, stream, page, scheme):
        self.player, self.stream, self.page = player, stream, page
        self._scheme = scheme
        self._requests = {}

    def __str__(self):
        return f"{self.player} ({self.stream})"

    @property
    def latest_node(self):
        """The node that sent the latest video segment."""
        return [one.node for one in self.requests if one.is_video and one.outcome == "complete"][-1]

    @property
    def requests(self):
        return [one for one in self._requests.values() if one.url.startswith(f"{self._scheme}:")]

    async def play(self, url, *, with_options=False, file="players.md", then=""):
        """`then` is more code, which runs after that of the options."""
        code = published_options(self.player, file) if with_options else ""
        await self.page.evaluate("all => play(...all)", [self.player, url, code + then])

    async def state(self):
        """See `state` in viewer.js."""
        return await self.page.evaluate("state()")

    async def record_requests(self):
        session = await self.page.context.new_cdp_session(self.page)
        session.on("Network.requestWillBeSent", self._on_request)
        session.on("Network.responseReceived", self._on_response)
        session.on("Network.dataReceived", self._on_data)
        session.on("Network.loadingFinished", self._on_end)
        session.on("Network.loadingFailed", self._on_end)
        await session.send("Network.enable")

    def _on_request(self, event):
        request = self._requests.setdefault(
            event["requestId"], Request(event["request"]["url"], time.monotonic())
        )
        request.redirects += "redirectResponse" in event

    def _on_response(self, event):
        request, response = self._requests[event["requestId"]], event["response"]
        headers = {name.lower(): value for name, value in response["headers"].items()}
        request.status, request.protocol = response["status"], response.get("protocol", "")
        request.node = headers.get("cache-status", "").split(",")[-1].partition(";")[0].strip(' "')

    def _on_data(self, event):
        self._requests[event["requestId"]].received_bytes += event["dataLength"]

    def _on_end(self, event):
        request = self._requests[event["requestId"]]
        request.outcome, request.ended_at = event.get("errorText", "complete"), time.monotonic()


@asynccontextmanager
async def run_browser(centre, names, scheme="https"):
    """Yields a function that opens a `Viewer`. `names` has the address of each host name."""
    program = centre.folder / "chromium"
    command = shlex.join([*centre.network.command_prefix(VIEWERS), shutil.which(CHROMIUM)])
    program.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    program.chmod(0o755)
    rules = ",".join(f"MAP {name} {address}" for name, address in names.items())
    async with open_browser(program, rules, centre.origin.url, scheme) as open_viewer:
        yield open_viewer


@asynccontextmanager
async def open_browser(program, rules, origin_url, scheme):
    """As `run_browser`, with Chromium's rules for host names. `origin_url` is that of a `PlayableOrigin`."""
    flags = ["--disable-gpu", "--autoplay-policy=no-user-gesture-required", "--ignore-certificate-errors"]
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(
            executable_path=program, args=[*flags, "--no-proxy-server", f"--host-resolver-rules={rules}"]
        )

        async def open_viewer(player, stream):
            page = await browser.new_page(viewport={"width": 160, "height": 90})
            page.set_default_timeout(1000 * PATIENCE_S)
            await page.goto(origin_url)
            for script in (await library_of(player), PLAYER):
                await page.add_script_tag(path=script)
            viewer = Viewer(player, stream, page, scheme)
            await viewer.record_requests()
            return viewer

        try:
            async with control_at(browser, origin_url):
                yield open_viewer
        finally:
            await browser.close()
