"""Writes the orders of `edge signing-keys` into a keys file.

An order is a durable event named `signing-keys/SERVICE/ID`. Its body is the public JWK to add, or empty for a removal,
or `WITHDRAWN`. A node gets all its events again after a restart, and applying them twice would undo later edits by
hand. So a second file, `.NAME.applied`, lists the latest `_RECORDED_MAX` orders that have been applied.
"""

import os
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import quote, unquote

from edge.decide.orders.table import Text
from edge.model import ConfigError, Durable
from edge.net.key_files import is_linked, replace_file, rewrite_file

WITHDRAWN = "withdrawn"  # replaces a removal that was refused
_RECORDED_MAX = 1024


def key_order(service: str, key_id: str, body: str) -> Text:
    """The order for a key. The service is empty for `signing.keys_file`."""
    return Text(f"{service}/{quote(key_id, safe='')}", body)


def service_of(order: Durable) -> str:
    """The service that an order names."""
    return order.key.split("/")[1]


def key_id_of(order: Durable) -> str:
    """The id of the key that an order names."""
    return unquote(order.key.rpartition("/")[2])


def why_read_only(path: Path) -> str:
    """Why orders cannot change a file; empty if they can."""
    if is_linked(path):
        return f"{path} is a symbolic link, as in a mounted Secret"
    return "" if os.access(path.parent, os.W_OK) else f"the node may not write to {path.parent}"


def apply_orders(path: Path, orders: Sequence[Durable]) -> tuple[str, list[Durable]]:
    """Apply the orders that a keys file has not had yet, and record them as applied. It blocks.

    Additions come first, because the last key of a file cannot be removed. An order that fails does not stop the
    others.

    Returns:
        Why one has failed, or "" if none has; and the removals that were refused because the file has no other key.
    """
    from edge.public.signing.key_edits import LastKeyError, with_key  # noqa: PLC0415  (see `edge.node.build`)

    applied_file = path.with_name(f".{path.name}.applied")
    additions_first = sorted(orders, key=lambda order: (not order.body, order.rank))
    by_name = {f"{order.at}/{order.key}".encode(): order for order in additions_first}
    problem = ""
    refused = []
    try:
        applied_before = set(applied_file.read_bytes().splitlines()) if applied_file.exists() else set()
        applied = set[bytes]()
        old_content = path.read_bytes()
        content = old_content
        for name, order in by_name.items():
            if name in applied_before:
                continue
            try:
                content = with_key(content, str(path), key_id_of(order), order.body)
                applied.add(name)
            except ConfigError as error:
                problem = str(error)
                if isinstance(error, LastKeyError):
                    refused.append(order)
        has_changed = content != old_content
        if read_only_reason := why_read_only(path):  # that is a problem only if the file would have to change
            return (read_only_reason if has_changed else problem), refused
        if has_changed:
            rewrite_file(path, content)
        if applied:
            replace_file(applied_file, b"\n".join(sorted(applied | applied_before)[-_RECORDED_MAX:]))
    except OSError as error:
        return f"{path} cannot be changed: {error.strerror}", refused
    return problem, refused
