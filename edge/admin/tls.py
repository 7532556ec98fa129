"""TLS of the admin port: its certificate, and the verification of client certificates.

Each new connection uses the latest version of the files. Client certificates are optional here, because the kubelet and
Prometheus have none; `edge.admin.auth` requires them where necessary.
"""

import ssl
from collections.abc import Mapping
from typing import Any

from edge.admin.tokens import Caller, Role
from edge.config import AdminConfig
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text import printable
from edge.net.text_files import FILE_MAX_BYTES, read_bytes
from edge.net.tls import NamedFile, client_context, error_reason, read_certificate

_ROLE_PREFIX = "edge:"  # of an organizational unit that names a role
_NAME_MAX = 128

Certificate = Mapping[str, Any]  # from `ssl.SSLSocket.getpeercert`


class AdminTls:
    """The certificates of one node's admin port. Without a certificate, `server` is None.

    Raises:
        ConfigError: a file cannot be used.
    """

    def __init__(self, config: AdminConfig, files: FileWatcher) -> None:
        self._cert = NamedFile(config.tls_cert_file, "admin.tls_cert_file")
        self._key = NamedFile(config.tls_key_file, "admin.tls_key_file")
        self._clients = NamedFile(config.tls_client_ca_file, "admin.tls_client_ca_file")
        self._ca = NamedFile(config.tls_ca_file, "admin.tls_ca_file")
        self.requires_client_certificate = bool(config.tls_client_ca_file)
        self.server: ssl.SSLContext | None = None  # for the next connection
        self.expires_s: float | None = None  # of the certificate; seconds since 1970
        # How the admin ports of other nodes are verified.
        self.peers = ClientTls(name=config.tls_peer_name or None)
        files.add((self._cert.file, self._key.file, self._clients.file), self._read_server)
        files.add((self._ca.file,), self._read_ca)

    def _read_server(self) -> None:
        context, expires_s, _ = read_certificate(self._cert, self._key)
        if self._clients.file:
            read_bytes(self._clients.file, self._clients.field, FILE_MAX_BYTES)
            try:
                context.load_verify_locations(self._clients.file)
            except (ssl.SSLError, OSError, ValueError) as error:
                problem = f"{self._clients.file}: {error_reason(error)}"
                raise ConfigError(self._clients.field, problem, "use a PEM file with certificates") from None
            context.verify_mode = ssl.CERT_OPTIONAL
        self.server = context
        self.expires_s = expires_s

    def _read_ca(self) -> None:
        self.peers.context = client_context(self._ca)


def caller_of(certificate: Certificate, default_role: Role | None) -> Caller | None:
    """The caller with this verified certificate, whose organizational unit may name a role, e.g. `edge:purge`.

    Without such a unit it has `default_role`. If that is None, the certificate alone is not enough.
    """
    fields = [pair for part in certificate.get("subject", ()) for pair in part]
    name = next((value for key, value in fields if key == "commonName"), "a certificate without a name")
    units = [value for key, value in fields if key == "organizationalUnitName"]
    roles = [value.removeprefix(_ROLE_PREFIX) for value in units if value.startswith(_ROLE_PREFIX)]
    role = default_role
    if roles:  # an unknown role, or several, gives none
        role = Role.named(roles[0]) if len(roles) == 1 else None
    return Caller(printable(name[:_NAME_MAX]), role) if role else None
