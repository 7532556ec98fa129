"""Section `log`: what is logged to standard error, and in which format; and the access log."""

from dataclasses import dataclass
from typing import Annotated, Literal

from edge.config.values import setting


@dataclass(frozen=True, slots=True, kw_only=True)
class LogConfig:
    """Logging."""

    level: Annotated[
        Literal["debug", "info", "warning", "error"],
        setting("Lowest level to log: debug, info, warning or error."),
    ] = "info"
    format: Annotated[
        Literal["console", "json"],
        setting("console: readable lines. json: one object per line, for log collectors."),
    ] = "console"
    access_path: Annotated[
        str,
        setting(
            "File for the access log, a line of JSON for each request of a viewer; - is standard output. "
            "Default: none.",
            max_length=1024,
            examples=["/var/log/edge/access.log"],
        ),
    ] = ""
    access_max_bytes: Annotated[
        int,
        setting(
            "Size at which the access log is rotated, bytes; four older files are always kept. 0: never.",
            ge=0,
            le=1 << 50,
        ),
    ] = 256 << 20
    access_keep_s: Annotated[
        int,
        setting(
            "How long further files of the access log are kept while a quarter of their volume is free, seconds.",
            ge=0,
            le=366 * 86_400,
        ),
    ] = 7 * 86_400
    access_sample: Annotated[
        float, setting("Share of the viewers whose requests are in the access log.", gt=0, le=1)
    ] = 1.0
    access_addresses: Annotated[
        Literal["full", "short"],
        setting("Addresses in the access log: full, or short for the first 24 bits of IPv4 and 48 of IPv6."),
    ] = "full"
