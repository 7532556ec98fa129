"""`/v1/signing-keys`: the signing keys of all members, and orders that add or remove one if that is safe."""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import Any

import msgspec
from msgspec import Struct

from edge.decide.orders.table import SIGNING_KEYS
from edge.model import BODY_MAX_BYTES, ConfigError, Status
from edge.node.member_queries import MemberQueries
from edge.node.orders.events import DurableEvents
from edge.node.orders.signing_key_orders import key_order
from edge.node.orders.signing_keys import KEYS_QUESTION, HeldKey, NodeKeys
from edge.state.view import ClusterView

_ANSWER_S = 3.0


class ListedKey(HeldKey, frozen=True):
    """A key in the cluster."""

    sessions: int
    nodes: list[str]  # that have it
    missing: list[str]  # members that lack it, or do not say


class KeyList(Struct, frozen=True):
    """The body of `GET /v1/signing-keys`."""

    members: int  # that have not left
    keys: list[ListedKey]
    silent: list[str]  # members that have not answered
    unknown: dict[str, str]  # by member: why it may have more sessions
    problems: dict[str, str]  # by member: why it has not applied an order


class _NoAnswer(NodeKeys, frozen=True):
    """Stands for a member that has not answered."""


@dataclass(eq=False, repr=False)
class SigningKeysApi:
    """Shows and changes the signing keys."""

    view: Callable[[], ClusterView]  # the current state of the cluster
    queries: MemberQueries  # asks the other members
    own: Callable[[], Awaitable[NodeKeys]]  # see `SigningKeys.describe`
    events: DurableEvents  # sends orders to all nodes

    def __post_init__(self) -> None:
        self._lock = asyncio.Lock()  # one round at a time, because it makes every node work
        self.queries.handlers[KEYS_QUESTION] = lambda _: self.own()

    async def status(self) -> KeyList:
        """The keys of all members."""
        return _add_up(await self._ask_all())

    async def change(self, fields: dict[str, Any]) -> dict[str, Any]:
        """Create the order for the validated fields of a `SigningKeyRequest`, and describe its event.

        Raises:
            ConfigError: the change is impossible, or might refuse viewers.
            EventRejectedError: the event log is full.
        """
        service = fields.get("service", "")
        nodes = await self._ask_all()
        listed = _add_up(nodes)
        keys = [key for key in listed.keys if key.service == service]
        if not keys:
            problem = (
                "names none with its own keys" if service else "is needed, as signing.keys_file is not set"
            )
            raise ConfigError("service", problem, "see `edge signing-keys list`")
        if "add" in fields:
            key_id, body = _check_addition(fields["add"], keys)
        else:
            key_id = fields["remove"]
            body = ""
            _check_removal(key_id, keys, listed.unknown, force=fields.get("force", False))
        for name, node in nodes.items():
            if reason := node.read_only.get(service):
                problem = f"cannot be changed by command on {name}: {reason}"
                raise ConfigError("keys", problem, "change the file on each node")
        return self.events.create(SIGNING_KEYS, key_order(service, key_id, body))

    async def _ask_all(self) -> dict[str, NodeKeys]:
        """By name of each member that has not left. One that is unreachable from here may still have viewers."""
        async with self._lock:
            answers = await self.queries.ask(self.queries.others(), KEYS_QUESTION, "all", NodeKeys, _ANSWER_S)
            own = await self.own()  # last, so that a check sees each order that has arrived meanwhile
        view = self.view()
        silent: dict[str, NodeKeys] = {
            node.name: _NoAnswer(
                doubt="it gives no answer"
                if node.member.status is Status.ALIVE
                else f"it is {node.member.status.name.lower()}"
            )
            for node in view.nodes
            if node.member.status is not Status.LEFT
        }
        return silent | answers | {view.self_name: own}


def _add_up(nodes: Mapping[str, NodeKeys]) -> KeyList:
    holders = defaultdict[HeldKey, set[str]](set)
    for name, node in nodes.items():
        for key in node.keys:
            holders[key].add(name)
    keys = [
        ListedKey(
            key.service,
            key.id,
            key.fingerprint,
            sessions=sum(node.sessions.get(key.fingerprint, 0) for node in nodes.values()),
            nodes=sorted(names),
            missing=sorted(nodes.keys() - names),
        )
        for key, names in sorted(holders.items())
    ]
    unknown = {name: node.doubt for name, node in nodes.items() if node.doubt}
    silent = [name for name, node in nodes.items() if isinstance(node, _NoAnswer)]
    problems = {name: node.problem for name, node in nodes.items() if node.problem}
    return KeyList(len(nodes), keys, silent, unknown, problems)


def _check_addition(jwk: dict[str, Any], keys: list[ListedKey]) -> tuple[str, str]:
    """The id of a new key, and the body of its order."""
    from edge.public.signing.key_edits import public_keys  # noqa: PLC0415  (see `edge.node.build`)
    from edge.public.signing.keys import KEYS_MAX  # noqa: PLC0415

    ((new, fields),) = public_keys(msgspec.json.encode({"keys": [jwk]}), "the request", "add")
    if len(body := msgspec.json.encode(fields)) > BODY_MAX_BYTES:
        raise ConfigError("add", f"has more than {BODY_MAX_BYTES} bytes", "use a shorter kid")
    if any(key.id == new.ident and key.fingerprint != new.fingerprint for key in keys):
        raise ConfigError("add", "another key has the same id", "give the new key its own kid")
    if len({key.id for key in keys} | {new.ident}) > KEYS_MAX:
        raise ConfigError("add", f"there are {KEYS_MAX} keys already", "remove one first")
    return new.ident, body.decode()


def _check_removal(key_id: str, keys: list[ListedKey], unknown: Mapping[str, str], *, force: bool) -> None:
    if not (removed := [key for key in keys if key.id == key_id]):
        raise ConfigError("remove", "no node has this key", "see `edge signing-keys list`")
    have_others = {name for key in keys if key.id != key_id for name in key.nodes}
    if only := {name for key in removed for name in key.nodes} - have_others:
        raise ConfigError("remove", f"it is the only key of {min(only)}", "add another one first")
    if force:
        return
    if sessions := sum(key.sessions for key in removed):
        hint = "sign with another key and wait until they have ended, or use --force to refuse their viewers"
        raise ConfigError("remove", f"the key is in use (sessions: {sessions})", hint)
    if unknown:
        name, doubt = min(unknown.items())
        hint = "try again when `edge signing-keys list` knows all sessions, or use --force"
        raise ConfigError("remove", f"the sessions of {name} are not known, because {doubt}", hint)
