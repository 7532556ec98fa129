"""An admin port with the parts of `admin.parts`."""

import orjson
from aiohttp import ClientSession
from aiohttp.test_utils import TestServer

from admin.parts import admin_sources, authorizer, durable_events
from edge.admin.app import AdminApi
from gossip.bench import Bench

PAGE = "http://127.0.0.1:9999"


class Site:
    """An admin port and a client."""

    def __init__(self, token="", **settings):
        self.view = {
            "self": "pune",
            "cluster": "demo",
            "version": 1,
            "members": [{"name": "pune"}],
            "events": [{"id": 1, "time": 1.0, "kind": "joined", "node": "delhi", "text": "delhi joined"}],
        }
        self.not_ready = ""
        bench = Bench()
        self.events = durable_events(bench)
        sources = admin_sources(
            bench,
            self.events,
            view=lambda: self.view,
            metrics=lambda _: b"edge_members 1\n",
            not_ready=lambda: self.not_ready,
        )
        self.authorizer = authorizer(token, **settings)
        self.api = AdminApi(sources, self.authorizer, (PAGE,))
        self.server = TestServer(self.api.app(), host="127.0.0.1")
        self.client = ClientSession()

    async def post(self, path, body, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        data = body if isinstance(body, bytes) else orjson.dumps(body)
        headers.setdefault("Content-Type", "application/json")
        async with self.client.post(self.server.make_url(path), data=data, headers=headers) as response:
            text = await response.text()
            return response.status, orjson.loads(text) if response.status == 202 else text

    async def get(self, path, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        async with self.client.get(self.server.make_url(path), headers=headers) as response:
            return response.status, await response.text(), response.headers
