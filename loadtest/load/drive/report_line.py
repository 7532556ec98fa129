"""A report as one line of a log, for machines whose disk is lost when they end."""

import base64
import binascii
from collections.abc import Mapping
from typing import Any

import orjson
import zstandard

MARK = "loadtest-report:"
_MAX_BYTES = 64 * 1024 * 1024


def encode_line(report: Mapping[str, Any]) -> str:
    """The line."""
    compressed = zstandard.ZstdCompressor().compress(orjson.dumps(dict(report)))
    return f"{MARK} {base64.b64encode(compressed).decode()}"


def find_report(log: str) -> str:
    """The JSON of the last report in a log; raises ValueError if there is none, or if it is damaged."""
    lines = [line for line in log.splitlines() if MARK in line]
    if not lines:
        raise ValueError(f"no line contains {MARK}")
    try:
        compressed = base64.b64decode(lines[-1].partition(MARK)[2].strip(), validate=True)
        size = zstandard.frame_content_size(compressed)
        if not 0 < size <= _MAX_BYTES:
            raise ValueError(f"the report has {size} bytes")
        return zstandard.ZstdDecompressor().decompress(compressed, max_output_size=_MAX_BYTES).decode()
    except (binascii.Error, zstandard.ZstdError) as error:
        raise ValueError(f"the line with the report is damaged: {error}") from None
