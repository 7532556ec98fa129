"""Reads a node's entry in Cache-Status (RFC 9211)."""

from typing import NamedTuple

from edge.doctor.transport import Reply
from edge.http.fields import joined_field


class CacheStatus(NamedTuple):
    """What the node that has answered says about its cache."""

    node: str  # empty: the response has no such entry
    parameters: dict[str, str]

    @property
    def is_hit(self) -> bool:
        """Whether the node had the object."""
        return "hit" in self.parameters

    @property
    def failure(self) -> str:
        """Why its fill has failed, or why it refuses; empty if neither is the case."""
        return "" if self.is_hit else self.parameters.get("detail", "")


def cache_status(reply: Reply) -> CacheStatus:
    """The last entry with a name in quotes, as nodes write it. Earlier ones are of the caches behind that node."""
    for entry in reversed(joined_field(reply.headers, "Cache-Status").split(",")):
        name, *parameters = (part.strip() for part in entry.split(";"))
        if name.startswith('"'):
            return CacheStatus(
                name.strip('"'), dict(parameter.partition("=")[::2] for parameter in parameters)
            )
    return CacheStatus("", {})
