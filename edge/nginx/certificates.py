"""The certificates of services, for nginx.

The node copies each one that it has checked into the shared folder, and nginx reads the copy during each handshake. So
a renewal needs no reload, and a wrong file never reaches nginx. Without such certificates, nginx reads that of
`public.tls_cert_file` once.
"""

from collections.abc import Iterator, Mapping

from edge.config.services import DEFAULT_CERTIFICATE, ServiceTable
from edge.nginx.included_file import include, replace_file
from edge.nginx.maps import map_lines
from edge.nginx.shared_folder import SharedFolder

HTTP_DIRECTIVE = f'map "" $edge_certificate {{ default {DEFAULT_CERTIFICATE}; }}'
_HOST_MAX = 253


def server_directive(folder: SharedFolder) -> str:
    """The directive in the `server` block. What it includes overrides the certificate of the `http` block."""
    return include(folder.certificates_conf)


def service_maps(table: ServiceTable) -> Iterator[str]:
    """`$edge_certificate`: the name of the file for the host that a viewer asks for."""
    if names := {host: name for host, name in table.certificate_owners.items() if len(host) <= _HOST_MAX}:
        yield from map_lines(
            "$ssl_server_name", "$edge_certificate", DEFAULT_CERTIFICATE, names, "hostnames;"
        )


class CertificateFiles:
    """Writes the copies.

    Args:
        folder: has a subfolder for them.
    """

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
            file = f"{folder.certificates}/$edge_certificate.pem"
            replace_file(
                folder.certificates_conf, f"ssl_certificate {file};\nssl_certificate_key {file};\n".encode()
            )
        else:
            folder.certificates_conf.unlink(missing_ok=True)
        self._written, self._has_unused = certificates, True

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
