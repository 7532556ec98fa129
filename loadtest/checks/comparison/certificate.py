"""The certificate of the zones' addresses."""

import ipaddress
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from loadtest.checks.comparison.topology import BALANCERS

_VALID = timedelta(days=90)


class Authority:
    """Signs certificates, so that viewers trust a renewed one too."""

    def __init__(self) -> None:
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.name = _name("authority")

    def write(self, file: Path) -> Path:
        """Write its own certificate."""
        draft = _draft(self.name, self.name, self.key)
        draft = draft.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        file.write_bytes(draft.sign(self.key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
        return file


def write_certificate(folder: Path, names: Sequence[str] = (), authority: Authority | None = None) -> Path:
    """Write a certificate, self-signed by default, and return its file. HAProxy finds the key in `FILE.key`."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = _name("comparison")
    addresses = [x509.IPAddress(ipaddress.ip_address(host.address)) for host in BALANCERS]
    certificate = (
        _draft(authority.name if authority else name, name, key)
        .add_extension(x509.SubjectAlternativeName([*addresses, *map(x509.DNSName, names)]), critical=False)
        .sign(authority.key if authority else key, hashes.SHA256())
    )
    file, pem = folder / "zones.crt", serialization.Encoding.PEM
    file.write_bytes(certificate.public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    file.with_name(f"{file.name}.key").write_bytes(private)
    return file


def _name(common_name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, common_name)])


def _draft(issuer: x509.Name, subject: x509.Name, key: ec.EllipticCurvePrivateKey) -> x509.CertificateBuilder:
    now = datetime.now(UTC)
    draft = x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number())
    return draft.not_valid_before(now - _VALID).not_valid_after(now + _VALID)
