"""`/v1/keys`: the gossip keys of the cluster, and requests to install a key, make it the primary one, or remove it.

GET                                   ids and fingerprints, and the members that have each key; never keys
POST {"install": "<base64 key>"}      by HTTPS or from the node's machine only
POST {"use": "a1", "force": false}    refused while a live member does not have the key
POST {"remove": "3f", "force": false} refused while a member needs the key; with force, only live members count
"""

import secrets
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from aiohttp import web

from edge.admin.events import create_event_response
from edge.decide.orders.table import KEY_COMMANDS, Text
from edge.model import PRESENT, ConfigError, Status
from edge.net.sockets import is_from_this_machine
from edge.node.orders.events import DurableEvents
from edge.node.orders.key_handover import JOIN_KEY, encrypt_keys
from edge.node.orders.keyring import KeyringManager
from edge.wire import key_commands
from edge.wire.key_commands import KeyCommand
from edge.wire.keys import RING_MAX, fingerprint, key_id, parse_key


@dataclass(eq=False, repr=False)
class KeysApi:
    """Shows and changes the gossip keys."""

    keyring: KeyringManager  # manages this node's keys
    events: DurableEvents  # sends changes to the other nodes
    not_joined: Callable[[], str]  # why this node has not joined; empty if it has

    def __post_init__(self) -> None:
        self._keys = self.keyring.node.keys

    async def post(self, request: web.Request, fields: dict[str, Any]) -> web.Response:
        """Answer POST. Responses and logs never contain the body, because it may be a key."""
        if "install" in fields and not _is_private(request):
            text = "a key must not be sent unencrypted; run the command on the node's own machine, or use https\n"
            return web.Response(status=403, text=text)
        return await create_event_response(self.events, self.apply, fields, 202)

    async def hand_over(self, _: web.Request) -> web.Response:
        """Answer a new host. The keys of a node that has not joined may be outdated."""
        if self.not_joined():
            return web.Response(status=503, text="this node has not joined its cluster\n")
        try:
            return web.json_response({"encrypted": encrypt_keys(self.keyring.config)})
        except OSError, ValueError:
            return web.Response(status=404, text=f"this node has no valid {JOIN_KEY}\n")

    def status(self) -> dict[str, Any]:
        """The keys of the cluster, as far as this node knows."""
        keys = self._keys
        nodes = self.keyring.node.view().nodes
        names = sorted(node.member.name for node in nodes if node.member.status is not Status.LEFT)
        key_ids = {name: keys.ids_of(name) for name in names}
        fingerprints = {key_id(key): fingerprint(key) for key in keys.ring.keys}
        foreign = sorted({ident for ids in key_ids.values() for ident in ids if ident not in fingerprints})
        return {
            "self": self.events.node_name,
            "cluster": self.keyring.cluster,
            "file": str(self.keyring.path or ""),
            "trouble": self.keyring.file_error,
            "unread": self.keyring.unreadable,
            "unsaved": self.keyring.unsaved,
            "saving": self.keyring.is_saving,
            "waits": keys.blocked_by(),
            "members": len(names),
            "unreachable": sorted(set(names).difference(self._live_names())),
            "silent": [name for name, ids in key_ids.items() if not ids],
            "keys": [
                self._key_json(key, fingerprints.get(key, ""), key_ids) for key in [*fingerprints, *foreign]
            ],
        }

    def apply(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Apply the validated fields of a `KeyRequest`, and describe the durable event.

        Raises:
            ConfigError: the change is impossible, or would lock members out.
            EventRejectedError: the event log is full.
        """
        if self.keyring.path is None:
            hint = "start all nodes with gossip.keys_file, which `edge keygen` creates"
            raise ConfigError("gossip.keys_file", "is not set, so this node uses a public key", hint)
        force = fields.get("force", False)
        if "install" in fields:
            command = self._install(fields["install"])
        elif "use" in fields:
            command = self._use(self._known_id(fields["use"]), force)
        else:
            command = self._remove(self._known_id(fields["remove"]), force)
        order = Text(command.name.removeprefix(KEY_COMMANDS.prefix), command.body)
        return self.events.create(KEY_COMMANDS, order) | {
            "id": f"{command.key:02x}",
            "status": self.status(),
        }

    def _install(self, text: str) -> KeyCommand:
        keys = self._keys
        if (key := parse_key(text)) is None:
            raise ConfigError("install", "is not a valid key", "create one with `edge keygen`")
        if key in keys.ring.keys:
            raise ConfigError(
                "install", f"key {key_id(key):02x} is already installed", "`edge keys list` shows it"
            )
        if key_id(key) in keys.ring.ids:
            raise ConfigError(
                "install", "another key has the same id", "create another one with `edge keygen`"
            )
        if len(keys.ring.keys) >= RING_MAX:
            raise ConfigError("install", f"there are {RING_MAX} keys already", "remove one first")
        if silent := [name for name in self._live_names() if not keys.ids_of(name)]:
            problem = f"no keys are known of {', '.join(silent)}"
            raise ConfigError("install", problem, "wait some seconds, or upgrade these nodes")
        nonce = secrets.token_bytes(key_commands.NONCE_BYTES)
        return key_commands.create_install(key, keys.ring, self.keyring.cluster, nonce)

    def _use(self, key: int, force: bool) -> KeyCommand:
        if not force and (lacking := self._keys.members_without(key)):
            hint = "wait for them, or use --force to encrypt to them with a key that they have"
            raise ConfigError("use", f"key {key:02x} is missing on {', '.join(lacking)}", hint)
        return KeyCommand("use", key, force)

    def _remove(self, key: int, force: bool) -> KeyCommand:
        keys = self._keys
        if key in (keys.ring.ids[0], key_id(keys.target.keys[0])):
            raise ConfigError("remove", f"key {key:02x} is the primary key", "make another one primary first")
        needing = keys.members_needing(key)
        if force:
            live = self._live_names()
            needing = [name for name in needing if name in live]
        if needing:
            hint = (
                "wait until they use another one; --force ignores, and locks out, those that are unreachable"
            )
            raise ConfigError("remove", f"key {key:02x} is needed by {', '.join(needing)}", hint)
        return KeyCommand("remove", key, force)

    def _known_id(self, text: str) -> int:
        ids = {f"{key:02x}": key for key in self._keys.ring.ids}
        if text not in ids:
            raise ConfigError("keys", f"there is no key {text!r}", f"the keys are {', '.join(ids)}")
        return ids[text]

    def _key_json(self, key: int, printed: str, key_ids: dict[str, bytes]) -> dict[str, Any]:
        return {
            "id": f"{key:02x}",
            "fingerprint": printed,
            "held": [name for name, ids in key_ids.items() if key in ids],
            "seals": [name for name, ids in key_ids.items() if ids[:1] == bytes((key,))],
            "lacking": [name for name, ids in key_ids.items() if key not in ids],
            "needing": self._keys.members_needing(key) if printed else [],
            "wanted": key in self._keys.target.ids,
        }

    def _live_names(self) -> list[str]:
        return [node.member.name for node in self.keyring.node.view().nodes if node.member.status in PRESENT]


def _is_private(request: web.Request) -> bool:
    """Whether the request is encrypted, or from this machine."""
    own = request.get_extra_info("sockname")
    return request.secure or bool(own and is_from_this_machine(request.remote or "", own[0]))
