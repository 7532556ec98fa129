"""When nginx may serve what it has stored: only while its node has applied all purges and revocations."""

import logging
import time
from enum import Enum, auto

from edge.nginx.flags import FlagFiles
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.status import StubStatus

log = logging.getLogger(__name__)


class Doubt(Enum):
    """A reason not to vouch."""

    MISSED_REVOCATIONS = auto()
    """The node has not joined, or some have no files yet. Workers accept no token either."""
    MISSED_PURGES = auto()
    """Those from before this process are not complete yet."""
    FIRST_SCAN = auto()
    """A purge waits for it, because it is not known yet which files match."""
    LEAVING = auto()
    """This process will learn of no further order."""


class Vouching:
    """Keeps the flags by which the node vouches."""

    def __init__(self, folder: SharedFolder, flags: FlagFiles, status: StubStatus) -> None:
        self._folder = folder
        self._flags = flags
        self._status = status
        self.doubts = {Doubt.MISSED_REVOCATIONS, Doubt.MISSED_PURGES}
        self.has_started = False  # see `Rules`

    @property
    def has_revocations(self) -> bool:
        """See `Rules`."""
        return Doubt.MISSED_REVOCATIONS not in self.doubts

    def add(self, doubt: Doubt) -> None:
        """Stop vouching."""
        self.doubts.add(doubt)
        self.renew()

    def remove(self, doubt: Doubt) -> None:
        """Vouch, if this was the last doubt."""
        self.doubts.discard(doubt)
        self.renew()

    def renew(self) -> None:
        """Write the flags, which expire."""
        try:
            if self.doubts or self._status.has_other_prefixes:
                self._flags.stop_vouching()
            else:
                self._flags.vouch(time.time())
        except OSError as error:
            log.warning("%s cannot be used: %s", self._folder.flags, error.strerror)
