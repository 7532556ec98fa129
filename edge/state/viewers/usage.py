"""What the viewers of one node have watched and received, by stream."""

from collections.abc import Mapping
from typing import NamedTuple

OTHER = ""  # in place of a name: streams beyond a bound, and objects of no known stream


class Usage(NamedTuple):
    """The figures of some seconds. Those of all nodes and all times add up.

    Bytes can be negative, because a node takes them back from a stream that it has guessed: see `SentBytes`.
    """

    start_s: float  # since 1970, by the cluster's clock
    end_s: float
    viewers: Mapping[str, float]  # by stream; a viewer of several nodes has a fraction at each
    sent_bytes: Mapping[str, int]  # of bodies, to viewers, by stream
