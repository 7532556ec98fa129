"""Handlers for revocations and shared tokens: for operators, and for other nodes."""

import re

import msgspec
from aiohttp import web

from edge.model import ConfigError
from edge.node.revocations import Revoker
from edge.node.shared_tokens import MANY_ADDRESSES, SharedTokens
from edge.public.peers import PeerAuth
from edge.state.token_use import CANDIDATES_MAX
from edge.wire.peer_auth import HEADER

_NUMBER = re.compile("[0-9]{1,9}")


class RevocationsApi:
    """The handlers.

    Args:
        revoker: has the revocations.
        shared: finds shared tokens.
        auth: recognises other nodes.
    """

    def __init__(self, revoker: Revoker, shared: SharedTokens, auth: PeerAuth) -> None:
        self.revoker, self._shared, self._auth = revoker, shared, auth

    async def revocations(self, request: web.Request) -> web.Response:
        """The latest revocations."""
        return _json(self.revoker.status(request.query.get("id", "")))

    async def shared_tokens(self, request: web.Request) -> web.Response:
        """The tokens that are used from many addresses."""
        least = request.query.get("addresses", str(MANY_ADDRESSES))
        if not _NUMBER.fullmatch(least) or int(least) < 2:
            raise ConfigError("addresses", "is not a number from 2 on", f"use e.g. {MANY_ADDRESSES}")
        return _json(await self._shared.search(int(least)))

    async def table_for_node(self, request: web.Request) -> web.Response:
        """All revocations, unless the other node has the same."""
        self._check_node(request)
        return self._signed(request, self.revoker.table_for(request.query.get("digest", "")))

    async def use_for_node(self, request: web.Request) -> web.Response:
        """This node's part of a search for shared tokens."""
        self._check_node(request)
        ids = [one for one in request.query.get("ids", "").split(".")[:CANDIDATES_MAX] if one]
        return self._signed(request, await self._shared.own_use(ids))

    def _check_node(self, request: web.Request) -> None:
        if not self._auth.is_peer(request.headers.get(HEADER, ""), request.remote or ""):
            text = "this is for the nodes of the cluster"
            raise web.HTTPUnauthorized(text=text, headers={"WWW-Authenticate": HEADER})

    def _signed(self, request: web.Request, value: object) -> web.Response:
        body = msgspec.json.encode(value)
        headers = {HEADER: self._auth.sign_answer(request.headers[HEADER], request.raw_path, body)}
        return web.Response(body=body, headers=headers, content_type="application/json")


def _json(value: object) -> web.Response:
    return web.Response(body=msgspec.json.encode(value), content_type="application/json")
