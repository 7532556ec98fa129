"""A fake Kubernetes API server with the requests that edge sends. It can fail in ways that a real one rarely does.

tests/kube tests with a real cluster.
"""

import asyncio
import json
from typing import Any

from aiohttp import web

from edge.demo.reserved_ports import reserve_port

NAMESPACE = "live"
SERVICE = "edge-gossip"
CONFIG_MAP = "edge-orders"


def pod(host, zone="", machine="", uid=""):
    """An endpoint of an EndpointSlice."""
    endpoint: dict[str, Any] = {"addresses": [host], "conditions": {"ready": False}}
    endpoint["targetRef"] = {"kind": "Pod", "name": f"pod-{host}", "uid": uid or f"uid-{host}"}
    return endpoint | ({"zone": zone} if zone else {}) | ({"nodeName": machine} if machine else {})


class FakeApiServer:
    """Lists and watches EndpointSlices, receives Events, and has an empty ConfigMap. At first there are no slices."""

    def __init__(self):
        self.url = ""
        self.slices: dict[str, dict[str, Any]] = {}
        self.machines: dict[str, dict[str, str]] = {}  # labels
        self.events: list[dict[str, Any]] = []
        self.requests: list[str] = []  # "list", "watch from 7", "node x", "event", "get", "update"
        self.errors: dict[
            str, int
        ] = {}  # error status for "list", "watch", "node", "event", "get" or "update"
        self.config_map: dict[str, Any] = {"metadata": {"name": CONFIG_MAP, "resourceVersion": "1"}}
        self.is_silent = asyncio.Event()  # set: requests get no response
        self.piece_bytes = 1 << 30  # a line of a watch is sent in pieces of this size
        self.every_s = 0.0  # pause between the pieces
        self._version = 1
        self._oldest = 0  # older versions have expired
        self._history: list[tuple[int, dict[str, Any]]] = []
        self._has_changed = asyncio.Condition()
        self.watching: set[asyncio.Task[Any]] = set()
        self._runner: web.AppRunner | None = None
        self._port = reserve_port()

    def kubeconfig(self, directory):
        """Write a kubeconfig for this server."""
        cluster = {"name": "fake", "cluster": {"server": self.url}}
        context = {"name": "fake", "context": {"cluster": "fake", "user": "pod"}}
        user = {"name": "pod", "user": {"token": "secret"}}
        file = directory / "kubeconfig"
        text = {"clusters": [cluster], "contexts": [context], "users": [user], "current-context": "fake"}
        file.write_text(json.dumps(text), encoding="utf-8")  # JSON is YAML
        return file

    async def start(self):
        """Listen; after `stop`, on the same port as before."""
        app = web.Application()
        slices = f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices"
        app.router.add_get(slices, self._slices)
        app.router.add_get("/api/v1/nodes/{name}", self._machine)
        app.router.add_post(f"/api/v1/namespaces/{NAMESPACE}/events", self._event)
        config_map = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{CONFIG_MAP}"
        app.router.add_get(config_map, self._get_config_map)
        app.router.add_put(config_map, self._update_config_map)
        self._runner = web.AppRunner(app, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", self._port).start()
        self.url = f"http://127.0.0.1:{self._port}"

    async def stop(self):
        """Close all connections, and accept no more."""
        self.drop()
        if self._runner:
            await self._runner.cleanup()
            self._runner = None

    def drop(self):
        """Interrupt all watches."""
        for task in self.watching:
            task.cancel()

    def expire(self):
        """Expire all versions except the latest."""
        self._version += 1
        self._oldest = self._version

    async def put(self, name, *pods, port=7700, port_name="udp-gossip"):
        """Add or change a slice."""
        kind = "MODIFIED" if name in self.slices else "ADDED"
        self._version += 1
        self.slices[name] = {
            "metadata": {"name": name, "namespace": NAMESPACE, "resourceVersion": str(self._version)},
            "addressType": "IPv4",
            "endpoints": list(pods) or None,
            "ports": [
                {"name": "http-admin", "port": 7701},
                {"name": port_name, "port": port, "protocol": "UDP"},
            ],
        }
        await self.send({"type": kind, "object": self.slices[name]})

    async def delete(self, name):
        """Remove a slice."""
        self._version += 1
        removed = self.slices.pop(name)
        removed["metadata"]["resourceVersion"] = str(self._version)
        await self.send({"type": "DELETED", "object": removed})

    async def bookmark(self, version):
        """Send a BOOKMARK event with a new version."""
        self._version = version
        await self.send({"type": "BOOKMARK", "object": {"metadata": {"resourceVersion": str(version)}}})

    async def send(self, line):
        """Send a line to every watch."""
        async with self._has_changed:
            self._history.append((self._version, line))
            self._has_changed.notify_all()

    async def _slices(self, request):
        query = request.query
        assert query["labelSelector"] == f"kubernetes.io/service-name={SERVICE}"
        assert int(query["timeoutSeconds"]) > 0
        assert request.headers["Authorization"] == "Bearer secret"
        if self.is_silent.is_set():
            await asyncio.sleep(60)
        if query.get("watch") != "true":
            self.requests.append("list")
            if error := self._error("list"):
                return error
            return web.json_response(
                {
                    "metadata": {"resourceVersion": str(self._version)},
                    "items": list(self.slices.values()) or None,
                }
            )
        version = int(query["resourceVersion"])
        self.requests.append(f"watch from {version}")
        if version < self._oldest:
            return _status(410, "too old resource version")
        return self._error("watch") or await self._watch(request, version)

    async def _watch(self, request, version):
        response = web.StreamResponse(headers={"Content-Type": "application/json"})
        await response.prepare(request)
        task = asyncio.current_task()
        self.watching.add(task)
        sent = next((n for n, (at, _) in enumerate(self._history) if at > version), len(self._history))
        try:
            while True:
                async with self._has_changed:
                    while len(self._history) <= sent:
                        await self._has_changed.wait()
                await self._write(response, json.dumps(self._history[sent][1]).encode() + b"\n")
                sent += 1
        finally:
            self.watching.discard(task)

    async def _write(self, response, line):
        for at in range(0, len(line), self.piece_bytes):
            await response.write(line[at : at + self.piece_bytes])
            await asyncio.sleep(self.every_s)

    async def _machine(self, request):
        name = request.match_info["name"]
        self.requests.append(f"node {name}")
        if error := self._error("node"):
            return error
        if name not in self.machines:
            return _status(404, f'nodes "{name}" not found')
        return web.json_response({"metadata": {"name": name, "labels": self.machines[name]}})

    async def _event(self, request):
        self.requests.append("event")
        if error := self._error("event"):
            return error
        self.events.append(await request.json())
        return web.json_response(self.events[-1], status=201)

    async def _get_config_map(self, _):
        if self.is_silent.is_set():
            await asyncio.sleep(60)
        self.requests.append("get")
        return self._error("get") or web.json_response(self.config_map)

    async def _update_config_map(self, request):
        self.requests.append("update")
        if error := self._error("update"):
            return error
        body, version = await request.json(), self.config_map["metadata"]["resourceVersion"]
        if body["metadata"]["resourceVersion"] != version:
            return _status(409, "the object has been modified")
        body["metadata"]["resourceVersion"] = str(int(version) + 1)
        self.config_map = body
        return web.json_response(body)

    def _error(self, what):
        status = self.errors.get(what)
        return _status(status, f"cannot {what}") if status else None


def _status(code, message):
    return web.json_response({"kind": "Status", "code": code, "message": message}, status=code)
