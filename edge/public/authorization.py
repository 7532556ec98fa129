"""The phase `authorize`. The main process and the workers decide by this one function, also when nginx asks."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from edge.http.request import Request
from edge.http.response import Response
from edge.public.viewers.restrictions import PlaceGuard

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.accepted import AcceptedToken
    from edge.public.signing.guard import TokenGuard


@dataclass(frozen=True, slots=True)
class Authorizer:
    """Decides who may get an object."""

    places: PlaceGuard
    tokens: TokenGuard | None  # None: no path needs a token

    def authorize(self, request: Request) -> AcceptedToken | Response | None:
        """A 403 for a viewer's place or token; else the valid token, or None if the path needs none."""
        return self.places.authorize(request) or (self.tokens.authorize(request) if self.tokens else None)

    def is_guarded(self, path: str) -> bool:
        """Whether some viewers may not get the object at a raw path inside the cluster."""
        return bool(self.tokens and self.tokens.rule(path)) or self.places.restricted_by(path) != ""
