"""Flag files, through which nginx learns of changes without a reload: its configuration checks whether they exist."""

from collections.abc import Collection

from edge.nginx.shared_folder import SharedFolder

RECORDED = "recorded"  # from level 3: nginx refuses paths below `nginx.recorded`
PURGING = "purging"  # nginx serves no stored object, because some are purged, and their files not found yet
CAPPED = "capped"  # the zone has a bitrate cap: nginx paces the segments that were stored with a rate
REVOKED = "revoked"  # there are revocations: nginx looks for the files of each seal's ids
REVOKING = "revoking"  # there was one lately: nginx uses no stored answer about a token
CACHED_ONLY = "cached-only"  # only ever removed: with it, configurations of earlier versions fill no segments


class FlagFiles:
    """Creates and removes the flag files.

    Args:
        folder: has a subfolder for them.
    """

    def __init__(self, folder: SharedFolder) -> None:
        self._folder = folder.flags
        self._flags: dict[str, bool] = {}  # as last written

    def set(self, name: str, enabled: bool) -> None:
        """Create or remove a flag file, unless that was done already.

        Raises:
            OSError: the folder is not writable.
        """
        if self._flags.get(name) is enabled:
            return
        path = self._folder / name
        if enabled:
            path.touch(mode=0o600)
        else:
            path.unlink(missing_ok=True)
        self._flags[name] = enabled

    def set_only(self, prefix: str, names: Collection[str]) -> None:
        """Let these be the only flags that begin with a prefix, also among those of earlier processes.

        Raises:
            OSError: the folder is not writable.
        """
        for path in self._folder.glob(f"{prefix}*"):
            if path.name.removeprefix(prefix) not in names:
                path.unlink(missing_ok=True)
        for name in names:
            (self._folder / f"{prefix}{name}").touch(mode=0o600)
