"""Manages the gossip keys of a running node: reads the keys file again when it changes, and executes key commands.

If the file and a command disagree, the later change wins. An invalid file is reported and ignored until it changes
again. The result of commands is written to the file, so it survives a restart; but if the file is a symbolic link, as
in a mounted Secret, the keys are kept in memory only, and a warning says so.

The keys encrypt gossip. A ring is a list of them: the first, the primary key, encrypts, and all decrypt. A command of
`edge keys` installs a key, makes it the primary one (`use`), or removes it. The key in an install command is itself
encrypted with an earlier key. A forced command does not wait for unreachable members.
"""

import asyncio
import logging
import pathlib
import time
from collections.abc import Callable
from dataclasses import dataclass

from edge.config import Config
from edge.decide.orders.table import KEY_COMMANDS
from edge.gossip import GossipNode
from edge.model import ConfigError, Durable, GossipEvent
from edge.net.file_watcher import FileWatcher
from edge.net.key_files import is_linked, rewrite_file
from edge.node.identity import read_ring
from edge.node.orders.events import DurableEvents
from edge.wire import key_commands
from edge.wire.key_commands import KeyCommand
from edge.wire.keys import KeyRing, key_id

log = logging.getLogger(__name__)

CHECK_EVERY_S = 1.0
_HEADER = "# Gossip keys, one per line; the first one encrypts. Written by this node after `edge keys`.\n"


@dataclass(eq=False, repr=False)
class KeyringManager:
    """Manages the keys of one node.

    Raises:
        ConfigError: the keys file cannot be used.
    """

    node: GossipNode  # the gossip core, which uses the keys
    config: Config  # names the keys file; without one the keys cannot be changed
    events: DurableEvents  # delivers key commands
    on_event: Callable[[GossipEvent], None]  # called for each failure, and for a new primary key

    def __post_init__(self) -> None:
        self.cluster = self.config.node.cluster
        self.path = pathlib.Path(self.config.gossip.keys_file) if self.config.gossip.keys_file else None
        self.file_error = ""  # why the current file is not used
        self.unsaved = ""  # why the keys in use are not in the file
        self._file_ring = self.node.keys.ring  # the keys in the file
        self._installed: dict[int, bytes] = {}  # by key id: keys from commands
        # By key id: install commands that cannot be decrypted yet.
        self._encrypted: dict[int, KeyCommand] = {}
        self._removed: dict[int, bool] = {}  # by key id: whether the command was forced
        self._primary: KeyCommand | None = None  # the last `use` command; None: the file decides
        self._retry = False  # a command could not be executed yet
        self.command_failures = 0  # key commands that could not be used
        self._watcher = FileWatcher()
        self._file = self._watcher.add((self.config.gossip.keys_file,), self._read_file)
        self.events.subscribe(KEY_COMMANDS, self._on_command)

    @property
    def reloads(self) -> int:
        """Changed keys files that were read."""
        return self._watcher.reloads

    @property
    def failures(self) -> int:
        """Changed keys files and commands that could not be used."""
        return self._watcher.failures + self.command_failures

    @property
    def unreadable(self) -> str:
        """Explains which installed keys cannot be decrypted here; empty if there are none."""
        keys = (
            f"key {command.key:02x} is encrypted with {command.encrypted_with:02x}"
            for command in self._encrypted.values()
        )
        text = ", ".join(keys)
        return f"cannot be decrypted: {text}, which this node does not have" if text else ""

    @property
    def is_saving(self) -> bool:
        """Whether the file still lacks a change by command, although it is one that nodes write."""
        return self._has_changes and not self._is_linked

    async def run(self) -> None:
        """Keep keys and file up to date until cancelled."""
        primary = self.node.keys.ring.keys[0]
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            self._watcher.reload_changed()
            if self._encrypted or self._retry:
                self._execute_commands()
            if primary != self.node.keys.ring.keys[0]:
                primary = self.node.keys.ring.keys[0]
                text = f"the cluster's key is now {key_id(primary):02x}"
                self.on_event(GossipEvent("cluster-key", self.node.member.name, text, time.monotonic()))
            await asyncio.to_thread(self._save)

    def _read_file(self) -> None:
        """Use the keys in the file; commands for keys that have changed in the file since then are dropped.

        Raises:
            ConfigError: the file is invalid, or its keys cannot be used now.
        """
        try:
            self._use_file_ring(read_ring(self.config))
        except ConfigError as error:
            self.file_error = str(error)
            self._report(f"the keys file cannot be used, the previous keys stay in use: {error}")
            raise
        self.file_error = ""

    def _use_file_ring(self, ring: KeyRing) -> None:
        """Rotate to the keys of a changed file. If that fails, the previous file and all commands stay in effect."""
        before = self._file_ring
        if ring.keys == before.keys:
            return
        added = [key_id(key) for key in ring.keys if key not in before.keys]
        deleted = [key_id(key) for key in before.keys if key not in ring.keys]
        commands_before = self._removed, self._primary, self._installed
        # The change of the file is later than the commands, so it cancels those that contradict it.
        self._removed = {key: forced for key, forced in self._removed.items() if key not in added}
        self._installed = {number: key for number, key in self._installed.items() if number not in deleted}
        if ring.keys[0] != before.keys[0]:
            self._primary = None
        self._file_ring = ring
        try:
            self._rotate()
        except ConfigError:
            self._file_ring = before
            self._removed, self._primary, self._installed = commands_before
            raise
        self.unsaved = ""

    def _on_command(self, event: Durable) -> None:
        """Note a command as a difference from the keys file, and try to execute it."""
        command = key_commands.parse_command(event.key, event.body)
        if command is None or self.path is None:
            why = "this node has no gossip.keys_file" if command else "it may need a newer version"
            self._fail(f"key command {event.key} by {event.origin} is ignored; {why}")
            return
        match command.action:
            case "use":
                self._primary = command
            case "remove":
                self._removed[command.key] = command.force
                self._installed.pop(command.key, None)
                self._encrypted.pop(command.key, None)
            case _:  # install
                self._removed.pop(command.key, None)
                self._encrypted[command.key] = command
        self._execute_commands()

    def _execute_commands(self) -> None:
        """Apply all commands as far as possible now. `run` tries again; only the first failure is reported."""
        try:
            self._rotate()
            self._retry = False
        except ConfigError as error:
            if not self._retry:
                self._fail(f"a key command cannot be executed yet: {error}")
            self._retry = True
        if self._is_linked and self._is_unsaved:
            self._warn_unsaved(f"{self.path} is a symbolic link, as in a mounted Secret")

    def _rotate(self) -> None:
        """Give gossip the ring to change to: the file's keys, without the removed ones and with the installed ones.

        It first decrypts the keys of waiting install commands, as far as the current ring can.

        Raises:
            ConfigError: the keys cannot be used.
        """
        keys = self.node.keys
        for command in list(self._encrypted.values()):
            if (key := key_commands.decrypt_key(command, keys.ring, self.cluster)) is not None:
                self._installed[command.key] = key
                del self._encrypted[command.key]
        remaining = [key for key in self._file_ring.keys if key_id(key) not in self._removed]
        remaining += [key for key in self._installed.values() if key not in remaining]
        if not remaining:  # the command that installs the new key has not arrived yet
            return
        ring = KeyRing.of(remaining, "keys")
        forced = [key for key, is_forced in self._removed.items() if is_forced]
        if self._primary:
            ring = ring.led_by(self._primary.key)
            if self._primary.force:
                forced.append(self._primary.key)
        keys.rotate_to(ring, time.monotonic(), forced)

    def _save(self) -> None:
        """Write the keys to the file if commands have changed them; a file that somebody is editing is left alone."""
        ring = self.node.keys.target
        if self.path is None or self._is_linked or not self._is_unsaved or self._file.changed:
            return
        try:
            rewrite_file(self.path, (_HEADER + ring.text()).encode())
        except OSError as error:
            self._warn_unsaved(f"{self.path} cannot be written ({error.strerror})")
        else:
            self._file.accept()
            self._file_ring = ring
            self.unsaved = ""
            log.info("saved the changed gossip keys in %s", self.path)

    @property
    def _is_linked(self) -> bool:
        return self.path is not None and is_linked(self.path)

    @property
    def _is_unsaved(self) -> bool:
        return self._has_changes and not self.file_error

    @property
    def _has_changes(self) -> bool:
        """Whether commands have changed the keys, and the file does not contain the change."""
        has_commands = bool(self._installed or self._removed or self._primary)
        return has_commands and self.node.keys.target.keys != self._file_ring.keys

    def _warn_unsaved(self, reason: str) -> None:
        if reason != self.unsaved:
            log.warning("%s: the changed gossip keys are lost at a restart; change the file yourself", reason)
        self.unsaved = reason

    def _fail(self, text: str) -> None:
        self.command_failures += 1
        log.warning("%s", text)
        self._report(text)

    def _report(self, text: str) -> None:
        self.on_event(GossipEvent("keys", self.node.member.name, text, time.monotonic()))
