"""The keys of a described cluster, which are created once, and its certificate."""

from datetime import UTC, datetime
from pathlib import Path

import orjson
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from edge.hosts.description import KEYS_FOLDER, Cluster
from edge.model import ConfigError
from edge.net.key_files import new_gossip_key
from edge.net.text_files import read_text
from edge.node.orders.key_handover import ADMIN_TOKEN, CLUSTER_KEY, JOIN_KEY, PUBLIC_KEYS
from edge.public.signing.keys import new_key, public_part

SIGNER = "signer.json"  # no host gets it


def keys_of(cluster: Cluster, out: Path) -> dict[str, bytes]:
    """The keys in the output folder, and new ones for those that it lacks, by file name.

    Raises:
        ConfigError: a key is missing that hosts have got, or cannot be read.
    """
    keys = {}
    for name in (CLUSTER_KEY, ADMIN_TOKEN, *([PUBLIC_KEYS] if cluster.signed else [])):
        file = out / KEYS_FOLDER / name
        if file.exists():
            keys[name] = read_text(str(file), "DIRECTORY").encode()
        elif any(out.glob(f"*/etc/edge/{name}")):
            raise ConfigError(
                str(file), "is missing, but hosts have got it", "copy it from /etc/edge on a node"
            )
        elif name != PUBLIC_KEYS:
            keys[name] = f"{new_gossip_key()}\n".encode()
        elif (signer := file.with_name(SIGNER)).exists():
            raise ConfigError(str(file), "is missing", f"write it with: edge keygen --public {signer}")
        else:
            key = new_key("ES256")
            keys |= {SIGNER: _jwks(key), PUBLIC_KEYS: _jwks(public_part(key))}
    return keys | {JOIN_KEY: _join_key(cluster, out)}


def _join_key(cluster: Cluster, out: Path) -> bytes:
    """The present join key; or a new one if a removed node has it, because that host must not get later keys."""
    file = out / KEYS_FOLDER / JOIN_KEY
    key = read_text(str(file), "DIRECTORY").encode() if file.exists() else b""
    copies = (
        copy for copy in out.glob(f"*/etc/edge/{JOIN_KEY}") if copy.parents[2].name not in cluster.nodes
    )
    is_leaked = any(read_text(str(copy), "DIRECTORY").encode() == key for copy in copies)
    return key if key and not is_leaked else f"{new_gossip_key()}\n".encode()


def read_certificate(cluster: Cluster, folder: Path) -> bytes:
    """The certificates and the key in one text, for HAProxy. Relative paths begin at `folder`.

    Raises:
        ConfigError: viewers would not accept the certificate, or its key is missing.
    """
    files = {"certificate": cluster.certificate, "certificate_key": cluster.certificate_key}
    pem = "".join(
        f"{read_text(str(folder / name), key).strip()}\n" for key, name in files.items() if name
    ).encode()
    try:
        certificate = x509.load_pem_x509_certificate(pem)
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except ValueError, x509.ExtensionNotFound:
        problem = f"{cluster.certificate} has no certificate of a server"
        raise ConfigError("certificate", problem, "name a PEM file that begins with it") from None
    try:
        has_key = load_pem_private_key(pem, None).public_key() == certificate.public_key()
    except ValueError, TypeError:
        has_key = False
    if not has_key:
        hint = "set certificate_key to its PEM file, which must have no password"
        raise ConfigError("certificate", f"the key of {cluster.certificate} is missing", hint)
    if (end := certificate.not_valid_after_utc) < datetime.now(UTC):
        raise ConfigError("certificate", f"has expired on {end:%Y-%m-%d}", "renew it")
    covered = {name.lower() for name in names.get_values_for_type(x509.DNSName)}
    for name in (cluster.domain, *(f"{zone.name}.{cluster.domain}" for zone in cluster.zones)):
        if covered.isdisjoint((name, f"*.{name.partition('.')[2]}")):
            hint = f"use one for {cluster.domain} and *.{cluster.domain}"
            raise ConfigError("certificate", f"is not valid for {name}", hint)
    return pem


def _jwks(key: object) -> bytes:
    return orjson.dumps({"keys": [key]}, option=orjson.OPT_INDENT_2 | orjson.OPT_APPEND_NEWLINE)
