"""Handlers for revocations and shared tokens."""

import re
from dataclasses import dataclass

from aiohttp import web

from edge.model import ConfigError
from edge.node.orders.revocations import Revoker
from edge.node.viewers.shared_tokens import ADDRESSES_ASKED_MAX, MANY_ADDRESSES, SharedTokens

_NUMBER = re.compile("[0-9]{1,9}")


@dataclass(eq=False, repr=False)
class RevocationsApi:
    """The handlers."""

    revoker: Revoker  # has the revocations
    shared: SharedTokens  # finds shared tokens

    async def revocations(self, request: web.Request) -> web.Response:
        """The latest revocations."""
        return web.json_response(self.revoker.status(request.query.get("id", "")))

    async def shared_tokens(self, request: web.Request) -> web.Response:
        """The tokens that are used from many addresses."""
        least = request.query.get("addresses", str(MANY_ADDRESSES))
        if not _NUMBER.fullmatch(least) or not 2 <= int(least) <= ADDRESSES_ASKED_MAX:
            raise ConfigError(
                "addresses", f"is not a number from 2 to {ADDRESSES_ASKED_MAX}", f"use e.g. {MANY_ADDRESSES}"
            )
        return web.json_response(await self.shared.search(int(least)))
