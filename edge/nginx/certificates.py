"""The certificates of services, for nginx.

The node copies each one that it has checked into the shared folder, and nginx reads the copy during each handshake. So
a renewal needs no reload, and a wrong file never reaches nginx. Without such certificates, nginx reads that of
`public.tls_cert_file` once.
"""

from collections.abc import Mapping

from edge.net.key_files import replace_file
from edge.nginx.rendering import render_template
from edge.nginx.shared_folder import SharedFolder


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
