"""TLS of the public port and between nodes. Certificates are reloaded when their files change.

Each new connection uses the latest certificate of the service whose host it names, or else that of section public;
existing connections continue.
"""

import ssl
from functools import partial
from typing import NamedTuple

from edge.config import PublicConfig
from edge.config.services import DEFAULT_CERTIFICATE, ServiceTable
from edge.http_client import ClientTls
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import FILE_MAX_BYTES, read_bytes


class NamedFile(NamedTuple):
    """A file, and the setting that contains its name."""

    file: str
    field: str


Pair = tuple[str, str]  # the files of a certificate and its key


class ServerCertificate(NamedTuple):
    """A certificate with its key."""

    context: ssl.SSLContext
    expires_s: float  # seconds since 1970
    pem: bytes  # both files


class PublicTls:
    """The certificates of one node. Without a certificate, `server` is None. A new CA file updates `peers`.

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
        self._latest: ServerCertificate | None = None
        self._of_services: dict[Pair, ServerCertificate] = {}  # of all services so far
        self._prepared: dict[str, Pair] = {}  # by name of the service
        self._in_use: dict[str, Pair] = {}
        self._owners: dict[str, str] = {}  # `ServiceTable.certificate_owners`
        self.server: ssl.SSLContext | None = None  # for the listening socket
        self.files.add((self._cert.file, self._key.file), self._read_certificate)
        self.files.add((self._ca.file,), self._read_ca)
        if config.tls_cert_file:
            self.server = server_context()
            self.server.sni_callback = self._select_certificate

    @property
    def expires_s(self) -> float | None:
        """When the first of the certificates expires, seconds since 1970; None without any."""
        return min((certificate.expires_s for certificate in self._by_name().values()), default=None)

    def default_pem(self) -> bytes:
        """The certificate of section public with its key; empty without one."""
        return self._latest.pem if self._latest else b""

    def copies(self) -> dict[str, bytes]:
        """All certificates with their keys, by name of the service; nothing if no service has one."""
        return (
            {name: certificate.pem for name, certificate in self._by_name().items()} if self._in_use else {}
        )

    def prepare(self, table: ServiceTable) -> None:
        """Read the certificates of services that will be used.

        Raises:
            ConfigError: one cannot be used, or the port has no TLS.
        """
        self._prepared = _pairs(table)
        for name, pair in self._prepared.items():
            if self.server is None:
                problem = f"is not set, but service {name} has a certificate"
                raise ConfigError(self._cert.field, problem, "name the one for other hosts and for nodes")
            if pair not in self._of_services:
                self.files.add(pair, partial(self._read_of_service, name, pair))
            elif pair not in self._in_use.values():
                self._read_of_service(name, pair)

    def use(self, table: ServiceTable) -> None:
        """These services are the current ones."""
        self._in_use = _pairs(table)
        self._owners = table.certificate_owners

    def _by_name(self) -> dict[str, ServerCertificate]:
        own = {name: self._of_services[pair] for name, pair in self._in_use.items()}
        return own | ({DEFAULT_CERTIFICATE: self._latest} if self._latest else {})

    def _read_certificate(self) -> None:
        self._latest = read_certificate(self._cert, self._key)

    def _read_of_service(self, name: str, pair: Pair) -> None:
        if pair in (*self._prepared.values(), *self._in_use.values()):  # else its files may be gone
            fields = (f"services.{name}.tls_cert_file", f"services.{name}.tls_key_file")
            self._of_services[pair] = read_certificate(*map(NamedFile, pair, fields, strict=True))

    def _read_ca(self) -> None:
        self._peers.context = client_context(self._ca)

    def _select_certificate(
        self, connection: ssl.SSLObject, name: str | None, _context: ssl.SSLContext
    ) -> None:
        """Let a handshake use the latest certificate for the server name that the client has asked for."""
        labels = (name or "").lower().split(".")
        hosts = (".".join(labels), *(".".join(("*", *labels[first:])) for first in range(1, len(labels))))
        owner = next((self._owners[host] for host in hosts if host in self._owners), "")
        if found := self._of_services[self._in_use[owner]] if owner else self._latest:
            connection.context = found.context


def _pairs(table: ServiceTable) -> dict[str, Pair]:
    return {
        service.name: (service.tls_cert_file, service.tls_key_file)
        for service in table.services
        if service.tls_cert_file
    }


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

    context = server_context()
    try:
        pem = _contents(cert, key)
        context.load_cert_chain(cert.file, key.file, password=_no_password)
        if _contents(cert, key) != pem:
            raise ValueError("they are being changed")
        expires_s = x509.load_pem_x509_certificate(pem).not_valid_after_utc.timestamp()
    except (ssl.SSLError, OSError, ValueError) as error:
        hint = f"use PEM files: the certificate with its intermediates here, its key without a password in {key.field}"
        raise ConfigError(
            cert.field, f"{cert.file} and {key.file} do not make a pair: {error_reason(error)}", hint
        ) from None
    return ServerCertificate(context, expires_s, pem)


def _contents(cert: NamedFile, key: NamedFile) -> bytes:
    """Certificate and key, as one file of PEM."""
    files = (cert,) if cert.file == key.file else (cert, key)
    return b"\n".join(read_bytes(named.file, named.field) for named in files)


def client_context(ca: NamedFile) -> ssl.SSLContext:
    """Settings for verifying servers with the CAs in a file, or with those of the system if it has no name.

    Raises:
        ConfigError: the file cannot be used.
    """
    if ca.file:
        read_bytes(ca.file, ca.field, FILE_MAX_BYTES)
    try:
        return ssl.create_default_context(cafile=ca.file or None)
    except (ssl.SSLError, OSError, ValueError) as error:
        raise ConfigError(
            ca.field, f"{ca.file}: {error_reason(error)}", "use a PEM file with certificates"
        ) from None


def error_reason(error: Exception) -> str:
    """The reason of an error, without OpenSSL's codes."""
    return error.reason if isinstance(error, ssl.SSLError) and error.reason else str(error)


def _no_password() -> str:
    """Called for an encrypted key. The default would ask on the terminal."""
    raise ValueError("the key has a password")
