"""How nginx paces segments while a bitrate cap applies (`edge.public.overload.pacing`).

A segment that is filled during a cap is stored with its rate. nginx reads that only in a location of its own, to which
it moves requests while `CAPPED_FLAG` is set. So no rate outlasts the cap, and other hits cost one cached check.
"""

from edge.http.response import Pace

# nginx pauses after each chunk. With its default, a chunk is the bytes of a second, and it counts only whole seconds.
CHUNK_BYTES = 16 * 1024
_PACED_MAX_BYTES = 32 * CHUNK_BYTES  # each pause costs a timer, and may end late


def header(pace: Pace, waited_s: float) -> str:
    """The value of `protocol.PACE`. The viewer who caused the fill has waited for some seconds already."""
    paced_bytes = min(pace.size_bytes, _PACED_MAX_BYTES)
    # No pause follows the last chunk, which is half full on average.
    hit, miss = (
        round((paced_bytes - CHUNK_BYTES / 2) / left_s) if left_s > 0 else 0
        for left_s in (pace.duration_s, pace.duration_s - waited_s)
    )
    return f"{pace.size_bytes - paced_bytes} {hit} {miss}"
