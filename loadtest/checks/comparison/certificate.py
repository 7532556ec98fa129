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


def write_certificate(folder: Path, names: Sequence[str] = ()) -> Path:
    """Write a self-signed certificate and return its file. The key is in `FILE.key`, where HAProxy looks for it."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "comparison")])
    addresses = [x509.IPAddress(ipaddress.ip_address(host.address)) for host in BALANCERS]
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(now - _VALID)
        .not_valid_after(now + _VALID)
        .add_extension(x509.SubjectAlternativeName([*addresses, *map(x509.DNSName, names)]), critical=False)
        .sign(key, hashes.SHA256())
    )
    file, pem = folder / "zones.crt", serialization.Encoding.PEM
    file.write_bytes(certificate.public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    file.with_name(f"{file.name}.key").write_bytes(private)
    return file
