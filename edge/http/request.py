"""A request to the public port, as all phases see it. `edge.public.parser` creates it."""

from collections.abc import Mapping
from enum import Enum

from msgspec import Struct

from edge.http.keys import CacheKey, object_target
from edge.http.marks import Marks, with_token
from edge.http.wrapped_tokens import without_token_fields

STEERING_PREFIX = "/v1/steering/"
READY_PATH = "/v1/ready"
QUESTION_PREFIX = "/v1/node/"  # of what other nodes ask, besides objects
READ_METHODS = ("GET", "HEAD")
CREDENTIALS = ("Authorization", "Cookie")
_CLIENT_NAME_MAX = 128

# The header fields that a service forwards to its origin, with a viewer's values; None: the viewer did not send it.
Forwarded = Mapping[str, str | None]


class Client(Enum):
    """Who gets the response."""

    VIEWER = "viewer"
    PEER = "peer"  # another node of the cluster
    FRONT = "front"  # the cache in front of this node, which passes it on to a viewer and may store it


class Relay(Struct, frozen=True, gc=False):
    """What the viewer's worker process knows of a request. It may give the response to other viewers as well."""

    is_watching: bool  # whether the viewer has a session on this node
    shard: int  # for steering


class Request(Struct, frozen=True, eq=False, gc=False):
    """A parsed request. It is a struct, because creating a dataclass takes five times longer."""

    method: str
    key: CacheKey  # with the service
    path: str  # raw, inside the cluster, without marks
    raw_path: str  # as it was received
    query: str  # raw, with all fields
    headers: Mapping[str, str]  # case-insensitive
    forwarded: Forwarded = {}
    client: Client = Client.VIEWER
    address: str = ""  # of the viewer, also behind trusted proxies
    scheme: str = "http"  # that the viewer uses
    viewer: str = ""  # tells viewers apart: `session`, or else `client_name`
    session: str = ""  # CMCD session id
    cmcd: str = ""  # raw CMCD argument of the query
    is_proxied: bool = False  # a trusted proxy has sent it, so its headers about the viewer count
    is_prefetch: bool = False  # this node has sent it to the cache in front
    is_routed: bool = False  # it came to /v1/route/<path>
    is_published: bool = True  # False: the service has no such path
    accepts_chunks: bool = True  # False: HTTP/1.0
    received_at: float = 0.0  # seconds, monotonic
    marks: Marks | None = None  # of `raw_path`
    shard: int | None = None  # set if the cache in front asks for the node of this shard, not for the object
    relay: Relay | None = None

    @property
    def host(self) -> str:
        """The Host field."""
        return self.headers.get("Host", "")

    @property
    def user_agent(self) -> str:
        """The User-Agent field."""
        return self.headers.get("User-Agent", "")

    @property
    def way_here(self) -> tuple[bool, bool, bool]:
        """Whether it shows signs of a CDN, of a proxy, and of TLS at the viewer. Anybody can send these signs."""
        headers = self.headers
        return (
            "CDN-Loop" in headers or "Via" in headers,
            self.is_proxied or "X-Forwarded-For" in headers or "Forwarded" in headers,
            "https" in (self.scheme, headers.get("X-Forwarded-Proto")),
        )

    @property
    def viewer_path(self) -> str:
        """`path` as the viewer knows it."""
        return self.path.removeprefix(self.scope)

    @property
    def scope(self) -> str:
        """The part of `path` that the viewer has not sent, because its host selects the service."""
        scope = self.key.service.scope
        sent = self.marks.path if self.marks else self.raw_path
        return scope if scope and not sent.startswith(f"{scope}/") else ""

    def public_target(self, path: str) -> str:
        """A path with the fields of the query that name the object. It has no token, so other viewers may get it."""
        return object_target(path, without_token_fields(self.key.service, self.query))

    @property
    def has_path_token(self) -> bool:
        """Whether one of its marks is a token."""
        return self.marks is not None and self.marks.token is not None

    @property
    def path_at_nodes(self) -> str:
        """`path`, with the token if it has come in the path."""
        if self.marks and self.marks.token:
            return with_token(self.path, self.scope + self.marks.folder, str(self.marks.token))
        return self.path


def client_name(address: str, agent: str) -> str:
    """Address and User-Agent. Unlike a session id, they stay the same when a viewer reloads the page."""
    return f"{address} {agent}"[:_CLIENT_NAME_MAX]


def has_credentials(forwarded: Forwarded) -> bool:
    """Whether the origin gets credentials of the viewer, so that its response may be only for this viewer."""
    return bool(forwarded) and any(forwarded.get(name) is not None for name in CREDENTIALS)
