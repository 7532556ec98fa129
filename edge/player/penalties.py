"""The servers that a player avoids, because they have failed."""

import time

_PENALTY_S = 300.0  # in hls.js and in Media3


class Penalties[Key]:
    """A set whose members leave it after five minutes."""

    def __init__(self) -> None:
        self._until: dict[Key, float] = {}

    def __contains__(self, key: Key) -> bool:
        return key in self._until and time.monotonic() < self._until[key]

    def add(self, key: Key) -> None:
        """Avoid a server from now on."""
        self._until = {name: until for name, until in self._until.items() if name in self}
        self._until[key] = time.monotonic() + _PENALTY_S
