"""Writes the log to standard error, as text or as JSON."""

import logging
import os
from datetime import UTC, datetime
from typing import TextIO

import orjson

from edge.config import LogConfig

_FIELDS = frozenset(vars(logging.makeLogRecord({}))) | {"message", "asctime"}
_PRIORITIES = {"DEBUG": "<7>", "WARNING": "<4>", "ERROR": "<3>", "CRITICAL": "<2>"}  # of syslog


def with_priority(text: str, level: str) -> str:
    """Text for standard error. If that is systemd's journal, each line begins with the priority of the level."""
    # A process inherits the variable even if its standard error is redirected.
    journal = os.environ.get("JOURNAL_STREAM")
    if not journal or journal != "{0.st_dev}:{0.st_ino}".format(os.fstat(2)):
        return text
    return "\n".join(_PRIORITIES.get(level, "<6>") + line for line in text.split("\n"))


class _Handler(logging.StreamHandler[TextIO]):
    def format(self, record: logging.LogRecord) -> str:
        return with_priority(super().format(record), record.levelname)


class JsonFormatter(logging.Formatter):
    """Formats a record as one JSON object: time, level, logger, message, and the fields of `extra`."""

    def format(self, record: logging.LogRecord) -> str:
        """Return the JSON object."""
        entry = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            # A path may contain bytes that are not UTF-8.
            "message": record.getMessage().encode(errors="backslashreplace").decode(),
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
    handler = _Handler()
    handler.addFilter(is_worth_logging)
    as_text = logging.Formatter("%(asctime)s %(levelname)-7s %(name)s: %(message)s")
    handler.setFormatter(JsonFormatter() if config.format == "json" else as_text)
    logging.basicConfig(level=config.level.upper(), handlers=[handler], force=True)
