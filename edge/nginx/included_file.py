"""Parts of nginx's configuration that this process writes. nginx reads them when it starts or reloads."""

import logging
import math
from dataclasses import dataclass
from pathlib import Path

from edge.net.key_files import replace_file
from edge.nginx.rendering import render_template

log = logging.getLogger(__name__)

_RELOAD_MAX_S = 15.0


@dataclass(eq=False, repr=False)
class IncludedFile:
    """One such file. It has a version, which nginx's status repeats."""

    path: Path  # of the file
    variable: str  # nginx's variable for the version
    meanwhile: str  # what nginx does until it has read the file

    def __post_init__(self) -> None:
        self._text = ""
        self._written: str | None = None
        self._warn_at = math.inf
        self.version = ""  # empty: the file need not exist

    def set_text(self, version: str, text: str) -> None:
        """Use these contents; `write` has to follow."""
        self.version = version
        self._text = text

    def write(self, now: float) -> None:
        """Replace the file if its text has changed; `now` is the time in seconds, monotonic.

        Raises:
            OSError: the folder is not writable.
        """
        if self._text == self._written or not (self.version or self.path.exists()):
            return
        head = render_template("version.conf", variable=self.variable, version=self.version)
        replace_file(self.path, f"{head}\n{self._text}".encode())
        self._written = self._text
        self._warn_at = now + _RELOAD_MAX_S

    def warn_if_unread(self, version: str, now: float) -> None:
        """Log a warning if nginx still has another version after some time."""
        if version == self.version or now < self._warn_at:
            return
        self._warn_at = math.inf
        log.warning("nginx has not read %s and %s: run `nginx -s reload`", self.path, self.meanwhile)
