"""The secrets that this process writes into the shared folder for nginx.

- **Certificates of services.** The node copies each one that it has checked, and nginx reads the copy during each
  handshake. So a renewal needs no reload, and a wrong file never reaches nginx. Without such certificates, nginx reads
  that of `public.tls_cert_file` once.
- **Secrets for the seals of tokens in paths** (`edge.public.signing.seals`). nginx reads them when it reloads. A secret
  counts only while its flag file exists, so one that is withdrawn needs no reload. Without a valid seal, nginx asks
  about the token beside it.
- **Keys with which nginx resumes the TLS sessions of other nodes.** It reads them when it reloads.
"""

import hashlib
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING

from edge.net.key_files import replace_file
from edge.net.tls_tickets import DAY_S, TicketKeys, ticket_keys
from edge.nginx.included_file import IncludedFile
from edge.nginx.rendering import render_template
from edge.nginx.services import NO_SERVICE
from edge.nginx.shared_folder import SharedFolder


class CertificateFiles:
    """Writes the copies to a subfolder of the shared folder."""

    def __init__(self, folder: SharedFolder) -> None:
        self._folder = folder
        self._written: Mapping[str, bytes] | None = None
        self._has_unused = True

    def write(self, certificates: Mapping[str, bytes]) -> None:
        """Copy certificates with their keys, by name, if they have changed.

        Raises:
            OSError: the folder is not writable.
        """
        if certificates == self._written:
            return
        folder = self._folder
        for name, pem in certificates.items():
            folder.certificates.mkdir(mode=0o700, exist_ok=True)
            replace_file(folder.certificates / f"{name}.pem", pem)
        if certificates:
            replace_file(
                folder.certificates_conf, render_template("certificates.conf", folder=folder).encode()
            )
        else:
            folder.certificates_conf.unlink(missing_ok=True)
        self._written = certificates
        self._has_unused = True

    def remove_unused(self) -> None:
        """Remove the copies of former services. nginx must know the current ones.

        Raises:
            OSError: the folder is not writable.
        """
        if self._has_unused and self._written is not None:
            for path in self._folder.certificates.glob("*.pem"):
                if path.stem not in self._written:
                    path.unlink(missing_ok=True)
            self._has_unused = False


if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.seals import Secret


class SecretsFile(IncludedFile):
    """The secrets, by service and id."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.secrets, "$edge_secrets", "asks about every token")

    def update(self, secrets: Collection[Secret]) -> None:
        """Use these secrets; `write` has to follow."""
        ordered = sorted(secrets, key=lambda secret: secret.ident)
        by_service = [
            (name, secret)
            for secret in ordered
            for name in ((secret.service, f"@{secret.service}") if secret.service else ("", NO_SERVICE))
        ]
        version = hashlib.sha256(" ".join(secret.ident for secret in ordered).encode()).hexdigest()[:32]
        text = render_template("secrets.conf", secrets=by_service) if secrets else ""
        self.set_text(version if secrets else "", text)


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
