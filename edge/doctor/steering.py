"""Requests the steering manifest, and finds an object on each pathway that it recommends."""

from base64 import b64decode
from contextlib import suppress
from urllib.parse import urlsplit

import msgspec

from edge.doctor.stream import PATHWAYS_MAX, Media, SteeringTag
from edge.doctor.urls import origin_of, resolve, shown
from edge.doctor.viewer import Viewer

SOURCE = "content steering"
_DATA_URI = "data:application/json;base64,"


class _Replacement(msgspec.Struct, rename="upper"):
    host: str = ""


class _Clone(msgspec.Struct, rename={"base": "BASE-ID", "ident": "ID", "replacement": "URI-REPLACEMENT"}):
    base: str
    ident: str
    replacement: _Replacement


class _Manifest(
    msgspec.Struct,
    rename={"priority": "PATHWAY-PRIORITY", "clones": "PATHWAY-CLONES", "reload": "RELOAD-URI"},
):
    priority: list[str]
    clones: list[_Clone] = []
    reload: str = ""


def server_of(uri: str) -> str:
    """The URI of the steering server. A data URI has the first manifest, which names it."""
    if uri.startswith(_DATA_URI):
        with suppress(msgspec.DecodeError, ValueError, RecursionError):
            return msgspec.json.decode(b64decode(uri.removeprefix(_DATA_URI)), type=_Manifest).reload
    return uri


async def steered_objects(viewer: Viewer, steering: SteeringTag) -> list[Media]:
    """What players would request if they tried each pathway of the manifest, and reloaded it."""
    reply = await viewer.get(steering.server, source=SOURCE)
    if reply is None or reply.status == 410:  # 410: steering was turned off
        return []
    try:
        manifest = msgspec.json.decode(reply.body, type=_Manifest)
        pathways = dict(steering.pathways)
        for clone in manifest.clones[: 4 * PATHWAYS_MAX]:
            if clone.ident not in pathways and (base := pathways.get(clone.base)):
                pathways[clone.ident] = base._replace(url=_with_host(base.url, clone.replacement.host))
        reload = resolve(reply.url, manifest.reload)
    except msgspec.DecodeError, ValueError, RecursionError:
        viewer.report.add(
            "problem",
            "playback",
            f"{shown(reply.url)} answers {reply.status} without a steering manifest, so players cannot change nodes.",
            "Let steering.server lead to the nodes, and let proxies in front pass /v1/steering/.",
        )
        return []
    objects = [pathways[name] for name in dict.fromkeys(manifest.priority) if name in pathways][:PATHWAYS_MAX]
    return objects if origin_of(reload) == origin_of(reply.url) else [*objects, Media(reload)]


def _with_host(url: str, host: str) -> str:
    """A URL with another host. Its port stays, unless the host has one."""
    parts = urlsplit(url)
    port = f":{parts.port}" if parts.port and urlsplit(f"//{host}").port is None else ""
    return resolve(url, parts._replace(netloc=host + port).geturl()) if host else url
