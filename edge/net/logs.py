"""Writes the log to standard error, as text or as JSON."""

import logging
import sys
from datetime import UTC, datetime

import orjson

from edge.config import LogConfig

_FIELDS = frozenset(vars(logging.makeLogRecord({}))) | {"message", "asctime"}


class JsonFormatter(logging.Formatter):
    """Formats a record as one JSON object: time, level, logger, message, and the fields of `extra`."""

    def format(self, record: logging.LogRecord) -> str:
        """Return the JSON object."""
        entry = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage()
            .encode(errors="backslashreplace")
            .decode(),  # a path may contain bytes that are not UTF-8
            **{key: value for key, value in vars(record).items() if key not in _FIELDS},
        }
        if record.exc_info:
            entry["exception"] = self.formatException(record.exc_info)
        return orjson.dumps(entry, default=str).decode()


def is_worth_logging(record: logging.LogRecord) -> bool:
    """False for requests that are not HTTP: aiohttp responds with 400, but logs a traceback for each."""
    if record.name != "aiohttp.server" or not record.exc_info:
        return True
    from aiohttp.http_exceptions import HttpProcessingError  # noqa: PLC0415  (workers start sooner without aiohttp)

    return not isinstance(record.exc_info[1], HttpProcessingError)


def configure_logging(config: LogConfig) -> None:
    """Write all log lines of at least the configured level to standard error."""
    handler = logging.StreamHandler(sys.stderr)
    handler.addFilter(is_worth_logging)
    if config.format == "json":
        handler.setFormatter(JsonFormatter())
    else:
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)-7s %(name)s: %(message)s"))
    logging.basicConfig(level=config.level.upper(), handlers=[handler], force=True)
