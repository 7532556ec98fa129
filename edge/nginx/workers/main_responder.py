"""What the main process answers to nginx and to workers. It has no objects."""

from dataclasses import dataclass
from functools import partial

import msgspec

from edge.http.request import STEERING_PREFIX, Client, Request
from edge.http.response import Response
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.folders import worker_of
from edge.nginx.headers import REPLACED_BY_STALE, forbid_storing
from edge.nginx.keys import SLICE, Fill, with_variant
from edge.nginx.protocol import ASK_NODE, CACHE_FILL, RELAY, SHARING
from edge.nginx.routes import RouteCache
from edge.nginx.workers.client import Clients
from edge.nginx.workers.leases import Grants, sharing_of
from edge.nginx.workers.messages import Sharing
from edge.nginx.workers.pool import WorkerPool
from edge.nginx.workers.replies import RelayedBody
from edge.public.front import Send
from edge.public.session_start import Admission, Admit, SessionStart

_PASSED = "Edge-Passed"  # marks the result of `pass_on` until `deliver`
_NOT_PASSED_ON = ("content-length", "transfer-encoding", RELAY.lower())


@dataclass(frozen=True, slots=True, kw_only=True)
class MainResponder:
    """Sends decisions in a form that nginx can store and workers can share."""

    workers: WorkerPool
    clients: Clients
    grants: Grants
    nginx: NginxCacheState
    routes: RouteCache
    admit: Admit

    async def begin_session(self, request: Request, start: SessionStart) -> Admission | Response:
        """The result of the call `BeginSession`."""
        result = await self.admit(request, start)
        self.grants.register(result.lease)
        return result

    async def pass_on(self, request: Request) -> Response:
        """See `FrontCache.pass_on`. An nginx that an earlier version has configured gets the object through here."""
        if request.relay:
            return Response(204, {_PASSED: "", SHARING: _encoded(Sharing(is_left_to_owner=True))})
        lines = [
            f"{request.method} {request.raw_path}?{request.query} HTTP/1.1",
            *(
                f"{name}: {one}"
                for name, one in request.headers.items()
                if name.lower() not in _NOT_PASSED_ON
            ),
            f"{RELAY}: {self.workers.setup.secret}\r\n\r\n",
        ]
        owner = self.clients.worker(worker_of(request.key.path, self.workers.owners))
        reply = await owner.request("\r\n".join(lines).encode(errors="surrogateescape"))
        if reply and isinstance(reply.body, RelayedBody):
            reply.body.pass_on()
        response = reply.to_response() if reply else Response(502, {}, is_failure=True)
        response.headers[_PASSED] = ""
        return response

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """See `FrontCache.deliver`."""
        if response.headers.pop(_PASSED, None) is not None:
            await send(None if response.is_failure else response)
            if isinstance(response.body, RelayedBody):
                response.body.cancel()
            return
        if request.relay:
            send = partial(self._send_to_worker, request, send)
        if request.client is not Client.FRONT:
            await send(response)
        elif request.shard is not None or request.raw_path.startswith(STEERING_PREFIX):
            await self.routes.deliver(request, response, send)
        elif self._would_be_replaced(request, response):
            await send(Response(200, dict(ASK_NODE)))
        else:
            forbid_storing(request, response, "status")
            await send(response)

    def _would_be_replaced(self, request: Request, refusal: Response) -> bool:
        """Whether nginx might serve a stale object in place of a refusal."""
        fill = Fill.parse(request.headers[CACHE_FILL], request)
        if refusal.status not in REPLACED_BY_STALE or fill.part == SLICE:
            return False
        self.workers.read_writes()
        return self.nginx.may_be_stale(with_variant(request.key.target, fill.variant))

    async def _send_to_worker(self, request: Request, send: Send, response: Response | None) -> bool:
        assert response
        self.grants.register(response.lease)
        response.headers[SHARING] = _encoded(sharing_of(request, response, self.workers.setup.member.name))
        return await send(response)


def _encoded(sharing: Sharing) -> str:
    return msgspec.json.encode(sharing).decode()
