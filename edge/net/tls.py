"""TLS of the public port and between nodes. Certificates are reloaded when their files change.

Each new connection uses the latest certificate; existing connections continue.
"""

import pathlib
import ssl
from typing import NamedTuple

from edge.config import PublicConfig
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher


class NamedFile(NamedTuple):
    """A file, and the setting that contains its name."""

    file: str
    field: str


class ServerCertificate(NamedTuple):
    """A certificate with its key."""

    context: ssl.SSLContext
    expires_s: float  # seconds since 1970


class PublicTls:
    """The certificates of one node.

    Args:
        config: names the files; without a certificate `server` is None.
        peers: how other nodes are verified; updated when the CA file changes.

    Raises:
        ConfigError: a file cannot be used.
    """

    def __init__(self, config: PublicConfig, peers: ClientTls) -> None:
        self._cert = NamedFile(config.tls_cert_file, "public.tls_cert_file")
        self._key = NamedFile(config.tls_key_file, "public.tls_key_file")
        self._ca = NamedFile(config.tls_ca_file, "public.tls_ca_file")
        self._peers = peers
        peers.name = config.tls_peer_name or None
        self.files = FileWatcher()
        self._latest: ssl.SSLContext | None = None
        self.server: ssl.SSLContext | None = None  # for the listening socket
        self.expires_s: float | None = None  # of the certificate; seconds since 1970
        self.files.add((self._cert.file, self._key.file), self._read_certificate)
        self.files.add((self._ca.file,), self._read_ca)
        if config.tls_cert_file:
            self.server = server_context()
            self.server.sni_callback = self._select_certificate

    def _read_certificate(self) -> None:
        self._latest, self.expires_s = read_certificate(self._cert, self._key)

    def _read_ca(self) -> None:
        self._peers.context = client_context(self._ca)

    def _select_certificate(
        self, connection: ssl.SSLObject, _name: str | None, _context: ssl.SSLContext
    ) -> None:
        """Let a handshake use the latest certificate, whatever server name the client asked for."""
        if self._latest:
            connection.context = self._latest


def server_context() -> ssl.SSLContext:
    """The TLS settings of this program's ports, without a certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.options |= ssl.OP_NO_RENEGOTIATION | ssl.OP_CIPHER_SERVER_PREFERENCE
    context.set_alpn_protocols(["http/1.1"])
    return context


def read_certificate(cert: NamedFile, key: NamedFile) -> ServerCertificate:
    """Read a certificate and its key.

    Raises:
        ConfigError: a file cannot be read, or the key does not belong to the certificate.
    """
    from cryptography import x509  # noqa: PLC0415  # 1.5 MB, and most nodes have no certificate

    check_readable(cert)
    check_readable(key)
    context = server_context()
    try:
        context.load_cert_chain(cert.file, key.file, password=_no_password)
        data = pathlib.Path(cert.file).read_bytes()
        expires_s = x509.load_pem_x509_certificate(data).not_valid_after_utc.timestamp()
    except (ssl.SSLError, OSError, ValueError) as error:
        hint = f"use PEM files: the certificate with its intermediates here, its key without a password in {key.field}"
        raise ConfigError(
            cert.field, f"{cert.file} and {key.file} do not make a pair: {error_reason(error)}", hint
        ) from None
    return ServerCertificate(context, expires_s)


def client_context(ca: NamedFile) -> ssl.SSLContext:
    """Settings for verifying servers with the CAs in a file, or with those of the system if it has no name.

    Raises:
        ConfigError: the file cannot be used.
    """
    if ca.file:
        check_readable(ca)
    try:
        return ssl.create_default_context(cafile=ca.file or None)
    except (ssl.SSLError, OSError, ValueError) as error:
        raise ConfigError(
            ca.field, f"{ca.file}: {error_reason(error)}", "use a PEM file with certificates"
        ) from None


def check_readable(file: NamedFile) -> None:
    """Check that a file can be read.

    Raises:
        ConfigError: it cannot be read.
    """
    try:
        pathlib.Path(file.file).read_bytes()
    except OSError as error:
        raise ConfigError(
            file.field, f"{file.file} cannot be read: {error.strerror}", "choose a readable PEM file"
        ) from None


def error_reason(error: Exception) -> str:
    """The reason of an error, without OpenSSL's codes."""
    return error.reason if isinstance(error, ssl.SSLError) and error.reason else str(error)


def _no_password() -> str:
    """Called for an encrypted key. The default would ask on the terminal."""
    raise ValueError("the key has a password")
