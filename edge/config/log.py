"""Section `log`: what is logged to standard error, and in which format; and the access log."""

from typing import Literal

from edge.config.values import setting, settings_class


@settings_class
class LogConfig:
    """Logging."""

    level: Literal["debug", "info", "warning", "error"] = setting(
        "Lowest level to log: debug, info, warning or error.", default="info"
    )
    format: Literal["console", "json"] = setting(
        "console: readable lines. json: one object per line, for log collectors.", default="console"
    )
    access_path: str = setting(
        "File for the access log, a line of JSON for each request of a viewer; - is standard output. Default: "
        "none.",
        default="",
        max_length=1024,
        examples=["/var/log/edge/access.log"],
    )
    access_max_bytes: int = setting(
        "Size at which the access log is rotated, bytes; four older files are always kept. 0: never.",
        default=256 << 20,
        ge=0,
        le=1 << 50,
    )
    access_keep_s: int = setting(
        "How long further files of the access log are kept while a quarter of their volume is free, seconds.",
        default=7 * 86_400,
        ge=0,
        le=366 * 86_400,
    )
    access_sample: float = setting(
        "Share of the viewers whose requests are in the access log.", default=1.0, gt=0, le=1
    )
    access_addresses: Literal["full", "short"] = setting(
        "Addresses in the access log: full, or short for the first 24 bits of IPv4 and 48 of IPv6.",
        default="full",
    )
