"""Log levels of this process, changed at run time for a limited time."""

import asyncio
import difflib
import logging
import time
from dataclasses import dataclass
from typing import Any, Literal

from edge.model import ConfigError
from edge.net.logs import JsonFormatter

log = logging.getLogger(__name__)

LevelName = Literal["debug", "info", "warning", "error"]
EDGE = "edge"  # parent of all loggers of this program
ROOT = "root"  # parent of all loggers, including those of libraries
FOR_S = 900
FOR_MAX_S = 86_400


@dataclass(slots=True)
class _Change:
    level: LevelName
    until: float  # Unix time, seconds
    previous: int  # the logger's own level before the change; 0: inherited
    timer: asyncio.TimerHandle


class LogLevels:
    """Changes log levels, and restores the configured ones when the time is over."""

    def __init__(self) -> None:
        # By logger; bounded, because only existing loggers are accepted.
        self._changes: dict[str, _Change] = {}

    def status(self) -> dict[str, Any]:
        """The configured level and format, and the current changes."""
        root = logging.getLogger()
        change = self._changes.get(ROOT)
        configured = change.previous if change else root.level
        as_json = any(isinstance(handler.formatter, JsonFormatter) for handler in root.handlers)
        return {
            "configured": logging.getLevelName(configured).lower(),
            "format": "json" if as_json else "console",
            "changed": [
                {"logger": name, "level": active.level, "until": active.until}
                for name, active in sorted(self._changes.items())
            ],
        }

    def set_level(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Apply the validated fields of a `LogRequest`, and return the new status.

        The level null restores the configured level, of all loggers if none is named.

        Raises:
            ConfigError: the logger does not exist.
        """
        level = fields["level"]
        name = _existing_logger(fields.get("logger", EDGE))
        if level is not None:
            self._change(name, level, fields.get("for_s", FOR_S))
        elif "logger" in fields:
            self._restore(name)
        else:
            self.close()
        return self.status()

    def close(self) -> None:
        """Restore all levels."""
        for name in list(self._changes):
            self._restore(name)

    def _change(self, name: str, level: LevelName, for_s: int) -> None:
        logger = logging.getLogger(name)
        earlier = self._changes.pop(name, None)
        if earlier:
            earlier.timer.cancel()
        log.warning("log level of %s set to %s for %d s by a request to the admin port", name, level, for_s)
        timer = asyncio.get_running_loop().call_later(for_s, self._restore, name)
        previous = earlier.previous if earlier else logger.level
        self._changes[name] = _Change(level, time.time() + for_s, previous, timer)
        logger.setLevel(level.upper())

    def _restore(self, name: str) -> None:
        if change := self._changes.pop(name, None):
            change.timer.cancel()
            logging.getLogger(name).setLevel(change.previous)
            log.warning("log level of %s restored", name)


def _existing_logger(name: str) -> str:
    """The name, if a logger has it. `logging` would create an unknown one and never remove it."""
    names = sorted({ROOT, *logging.root.manager.loggerDict})
    if name in names:
        return name
    near = difflib.get_close_matches(name, names, n=1, cutoff=0.8)
    hint = f"did you mean {near[0]}?" if near else f"use {EDGE} for this program, {ROOT} to include libraries"
    raise ConfigError("logger", f"{name} does not exist", hint)
