"""What viewers and origins record of each request, for the rules to judge. Times are seconds since the test began."""

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field

_MARKS = re.compile(r"^/v1/route|/edge-(?:node|token)=[^/]*")
_VIEWERS_FIELDS = ("CMCD=", "URISigningPackage=", "_HLS_pathway=", "edge-")


@dataclass
class Exchange:
    party: str  # the name of the viewer, or of the origin's encoder
    target: str
    began_at: float
    ended_at: float = math.inf  # at the origin: when it has last sent something
    span: range | None = None
    status: int = 0  # 0: no whole response
    size_bytes: int = 0
    body: bytes = b""  # only viewers keep it
    headers: Mapping = field(default_factory=dict)  # those that the party has received

    def __str__(self):
        return f"{self.party}: {self.target} at {self.began_at:.1f} s"

    @property
    def path(self):
        return self.target.partition("?")[0]

    @property
    def name(self):
        """Of the content."""
        return [*self.path.split("/"), ""][2]

    @property
    def is_playlist(self):
        return self.path.endswith((".m3u8", ".mpd"))

    @property
    def is_probe(self):
        """Whether an origin has got it from a node that wants to know if it works (remedies.md)."""
        return self.headers.get("Range") == "bytes=0-65535"

    @property
    def is_good(self):
        return self.status in (200, 206)


def target_at_origin(url):
    """Path and query of a viewer's URL, without what is meant for the cache."""
    fields = [one for one in url.raw_query_string.split("&") if one and not one.startswith(_VIEWERS_FIELDS)]
    return _MARKS.sub("", url.raw_path) + "?" * bool(fields) + "&".join(fields)
