"""Plays a scene through any cache, and keeps what viewers and origins have recorded."""

import asyncio
import socket
import time
from dataclasses import dataclass
from functools import cached_property

import aiohttp

from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from healthy.audience import Player, viewer_for
from healthy.content import Encoder
from healthy.faulty_origin import FaultyOrigin
from healthy.scenes import Scene
from healthy.web_server import serving

AFTERWARDS_S = 20  # for which the origins go on recording
_RECEIVE_BUFFER_BYTES = 256 * 1024  # so that a viewer who pauses soon holds up the sender


@dataclass
class Run:
    scene: Scene
    viewers: list
    fetched: list  # the exchanges of all origins, except for probes
    probes: list

    @cached_property
    def requested(self):
        """The exchanges of all viewers."""
        return [one for viewer in self.viewers for one in viewer.log]

    @property
    def players(self):
        return [one for one in self.viewers if isinstance(one, Player)]

    def viewers_of(self, name):
        return [one for one in self.viewers if one.content.name == name]


def run_origins(scene):
    """A context with the primary, and the backup if there is one."""
    backups = [FaultyOrigin(scene.contents)] if scene.backup is not None else []
    return serving([FaultyOrigin(scene.contents, scene.fault, scene.round_trip_s), *backups])


def settings_for(scene, signer):
    signing = {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}
    return (signing if scene.is_signed else {}) | {
        "steering__enabled": str(scene.is_steered).lower(),
        "prewarm__enabled": str(scene.prefetches).lower(),
        "routing__trusted_proxies": "127.0.0.1",
        "cache__object_max_bytes": "4MiB",
    }


async def play(scene, origins, sites, signer=None):
    """`sites` are the URLs of the caches."""
    began_at = int(time.time()) + 1
    for origin, name, offset in zip(origins, ("primary", "backup"), (0, scene.backup), strict=False):
        origin.encoder = Encoder(name, began_at, offset)

    def token_for(site):
        return signer and f"{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{site}/live/'))}"

    async with aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(limit=0, socket_factory=_create_socket),
        cookie_jar=aiohttp.DummyCookieJar(),
        requote_redirect_url=False,
    ) as http:
        viewers = [
            viewer_for(person, number, http, sites[person.node], lambda: time.time() - began_at)
            for number, person in enumerate(scene.people)
        ]
        await asyncio.gather(*(one.visit(token_for(sites[one.person.node])) for one in viewers))
    await asyncio.sleep(AFTERWARDS_S)
    log = [one for origin in origins for one in origin.log]
    return Run(scene, viewers, [one for one in log if not one.is_probe], [one for one in log if one.is_probe])


def _create_socket(address):
    created = socket.socket(*address[:3])
    created.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
    return created
