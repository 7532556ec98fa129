"""Gives HAProxy the keys with which it resumes the TLS sessions of the zone's other HAProxy."""

import base64
import socket
from pathlib import Path

from edge.model import ConfigError
from edge.net.key_files import replace_file
from edge.net.tls_tickets import TicketKeys, ticket_keys

SOCKET_SUFFIX = ".sock"  # after the name of the file with the keys
_TIMEOUT_S = 5.0


def update_ticket_keys(cert_file: str, keys_file: str, time_s: float) -> bool:
    """Write the keys for a Unix time, and send them to HAProxy. Returns whether it runs.

    Raises:
        ConfigError: a file cannot be used, or HAProxy does not take the keys.
    """
    if Path(keys_file).resolve() in (Path(cert_file).resolve(), Path(f"{cert_file}.key").resolve()):
        raise ConfigError("--to", f"{keys_file} belongs to the certificate", "use e.g. /etc/haproxy/tickets")
    lines = [base64.b64encode(key) for key in _derive_keys(cert_file, time_s)]  # the last but one encrypts
    try:
        replace_file(Path(keys_file).absolute(), b"\n".join(lines) + b"\n")
    except (OSError, ValueError) as error:
        hint = "use sudo, or choose a file in a writable folder"
        raise ConfigError("--to", f"{keys_file} cannot be written: {error}", hint) from None
    try:  # a reload would end the connections of all viewers
        answer = _ask(keys_file + SOCKET_SUFFIX, b";".join(b"set ssl tls-key #0 " + line for line in lines))
    except FileNotFoundError, ConnectionRefusedError:
        return False
    except OSError as error:
        answer = str(error)
    if answer.count("updated") != len(lines):
        raise ConfigError("--to", f"HAProxy has not taken the keys: {answer.strip()!r}", "reload HAProxy")
    return True


def _derive_keys(cert_file: str, time_s: float) -> TicketKeys:
    hint = "name the file that HAProxy has, and use sudo"
    for file in (cert_file, f"{cert_file}.key"):  # as HAProxy searches
        try:
            if keys := ticket_keys(Path(file).read_bytes(), time_s):
                return keys
        except OSError as error:
            problem = f"no private key can be read from {file}: {error.strerror}"
            raise ConfigError("--cert-file", problem, hint) from None
    raise ConfigError("--cert-file", f"{cert_file} has no private key", hint)


def _ask(path: str, commands: bytes) -> str:
    with socket.socket(socket.AF_UNIX) as haproxy:
        haproxy.settimeout(_TIMEOUT_S)
        haproxy.connect(path)
        haproxy.sendall(commands + b"\n")
        with haproxy.makefile(encoding="latin-1") as answer:
            return answer.read(4096)
