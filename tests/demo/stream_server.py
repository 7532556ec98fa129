"""A server with a live stream for the demo's viewers."""

import re

from aiohttp import web
from aiohttp.test_utils import TestServer

from edge.demo.origin import media
from edge.demo.origin.server import Origin


class StreamServer(TestServer):
    """Serves the demo's stream, or redirects viewers to another server, as a node does when it leaves."""

    def __init__(self):
        self.redirect_to = None
        self.refused = ()  # tracks
        self.headers = {}  # of each response
        self.frozen = None  # playlists by path that no longer change, as at a node without origins
        self.requested = []
        self.playlists = {}  # paths that each session requested
        self.reports = []  # CMCD
        app = Origin(media.load()).app()
        app.middlewares.append(self._redirect)
        super().__init__(app)

    def count(self, suffix):
        return sum(path.endswith(suffix) for path in self.requested)

    @web.middleware
    async def _redirect(self, request, handler):
        if request.path == "/v1/route":
            return web.Response(status=302, headers={"Location": str(self.make_url(request.query["path"]))})
        self.requested.append(request.path)
        self.reports.append(request.query["CMCD"])
        if request.path.endswith("playlist.m3u8"):
            session = re.search('sid="(.*?)"', request.query["CMCD"])[1]
            self.playlists.setdefault(session, set()).add(request.path)
        if request.path.endswith(".m3u8") and request.path.split("/")[2] in self.refused:
            return web.Response(status=404)
        if self.redirect_to:
            location = str(self.redirect_to.make_url(request.raw_path))
            return web.Response(status=302, headers={"Location": location, "Connection": "close"})
        response = await handler(request)
        if self.frozen is not None and request.path.endswith("playlist.m3u8"):
            return web.Response(body=self.frozen.setdefault(request.path, response.body))
        response.headers.update(self.headers)
        return response
