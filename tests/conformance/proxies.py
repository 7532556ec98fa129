"""Proxies in front of nodes, as handlers of aiohttp."""

import itertools

from aiohttp import web
from yarl import URL

from edge.wire.peer_auth import HEADER as PEER_HEADER


class ReverseProxy:
    """Offers a node below a path prefix, which it removes, as an ingress controller does."""

    def __init__(self, http, prefix):
        self.node_url = ""
        self.viewer_address = "203.0.113.7"
        self._http, self._prefix = http, prefix

    async def __call__(self, request):
        if not request.raw_path.startswith(f"{self._prefix}/"):
            return web.Response(status=404, text="outside of the proxy's prefix")
        if not (node_url := self._next_node()):
            return web.Response(status=502, text="the node has not started")
        url = URL(node_url + request.raw_path.removeprefix(self._prefix), encoded=True)
        address = request.remote if PEER_HEADER in request.headers else self.viewer_address
        headers = {**request.headers, "X-Forwarded-For": address, "X-Forwarded-Proto": "http"}
        async with self._http.get(
            url, headers=headers, allow_redirects=False, auto_decompress=False
        ) as answer:
            fields = [one for one in answer.headers.items() if one[0].lower() != "transfer-encoding"]
            return web.Response(status=answer.status, headers=fields, body=await answer.read())

    def _next_node(self):
        return self.node_url


class SpreadingProxy(ReverseProxy):
    """Gives each request to the next of several nodes."""

    def __init__(self, http, prefix=""):
        super().__init__(http, prefix)
        self.node_urls = []
        self._turns = itertools.count()

    def _next_node(self):
        return self.node_urls[next(self._turns) % len(self.node_urls)] if self.node_urls else ""
