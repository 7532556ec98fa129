"""The keys with which nginx resumes the TLS sessions of other nodes. nginx reads them when it reloads."""

import hashlib
from collections.abc import Callable

from edge.net.key_files import replace_file
from edge.net.tls_tickets import DAY_S, TicketKeys, ticket_keys
from edge.nginx.rendering import render_template
from edge.nginx.shared_folder import SharedFolder


class TicketFiles:
    """Writes the keys to a `folder`. `pem` returns the node's certificate with its private key."""

    def __init__(self, folder: SharedFolder, node_name: str, pem: Callable[[], bytes]) -> None:
        self._folder = folder
        self._pem = pem
        # A reload makes viewers connect again, so each node has its own time. The rest of the day is for wrong clocks.
        self._delay_s = int.from_bytes(hashlib.sha256(node_name.encode()).digest()) % (DAY_S // 2)
        self._written: TicketKeys | None = None

    def write(self, time_s: float) -> None:
        """Write the keys for a Unix time, if they have changed.

        Raises:
            OSError: the folder is not writable.
        """
        keys = ticket_keys(self._pem(), time_s - self._delay_s)
        if keys is None or keys == self._written:
            return
        for name, key in keys._asdict().items():
            replace_file(self._folder.ticket_key(name), key)
        version = hashlib.sha256(keys.current).hexdigest()[:16]
        text = render_template("tickets.conf", folder=self._folder, version=version)
        replace_file(self._folder.tickets_conf, text.encode())
        self._written = keys
