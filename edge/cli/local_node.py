"""The admin port of the node on this machine, for commands that are given none."""

import os
from pathlib import Path
from typing import NamedTuple

from edge.config.ports import AdminConfig
from edge.config.toml import read_toml
from edge.model import Address
from edge.net.sockets import as_local
from edge.net.text_files import read_text

SETTINGS_FILE = "/etc/edge/edge.toml"


class LocalAdmin(NamedTuple):
    """How to reach that port. A file is None if it is not set, or this user cannot read it."""

    url: str
    token_file: str | None
    ca_file: str | None


def read_local_admin() -> LocalAdmin | None:
    """The port in `SETTINGS_FILE`; None if that is not readable. Other settings may be wrong, or of another version.

    Raises:
        ConfigError: the file is not TOML, or the address is invalid.
    """
    if not _if_readable(SETTINGS_FILE):
        return None
    tables = read_toml(read_text(SETTINGS_FILE, "--admin"), SETTINGS_FILE, "correct it, or use --admin")
    section = tables.get("admin")
    admin = {name: str(value) for name, value in section.items()} if isinstance(section, dict) else {}
    address = as_local(Address.parse(admin.get("bind", AdminConfig().bind), f"{SETTINGS_FILE}: admin.bind"))
    token_file = _if_readable(admin.get("token_file", ""))
    if not admin.get("tls_cert_file"):
        return LocalAdmin(f"http://{address}", token_file, None)
    advertised = admin.get("advertise", "")  # it has the name in the certificate
    url = advertised if advertised.startswith("https://") else f"https://{address}"
    return LocalAdmin(url, token_file, _if_readable(admin.get("tls_ca_file", "")))


def _if_readable(path: str) -> str | None:
    """A relative path is left out, because it means another file here than in the node's working directory."""
    return path if Path(path).is_absolute() and "\0" not in path and os.access(path, os.R_OK) else None
