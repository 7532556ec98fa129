"""The admin port of the node on this machine, for commands that are given none.

The node may be able to change its settings, so root takes no file on their word that the node could not read itself.
"""

import os
import pwd
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from edge.config.ports import AdminConfig
from edge.config.toml import read_toml
from edge.model import Address, ConfigError
from edge.net.sockets import as_local
from edge.net.text_files import SAVE_AS_UTF8, decode_text, read_text

SETTINGS_FILE = "/etc/edge/edge.toml"
SERVICE_USER = "edge"  # as in the units
_READ_S = 5.0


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


def read_local_token(path: str) -> str:
    """The text of `LocalAdmin.token_file`. Root reads it with the rights of the settings' owner.

    Raises:
        ConfigError: it cannot be read.
    """
    try:
        if (owner := _other_owner(SETTINGS_FILE)) is None:
            return read_text(path, "--token-file")
        groups = os.getgrouplist(owner.pw_name, owner.pw_gid)
        rights: dict[str, Any] = {"user": owner.pw_uid, "group": owner.pw_gid, "extra_groups": groups}
        command = ["/bin/cat", path]
        return decode_text(subprocess.check_output(command, env={}, timeout=_READ_S, **rights))  # noqa: S603
    except UnicodeDecodeError:
        raise ConfigError(SETTINGS_FILE, f"{path} is not UTF-8 text", SAVE_AS_UTF8) from None
    except OSError, subprocess.SubprocessError:
        problem = f"the owner of this file cannot read {path}"
        raise ConfigError(SETTINGS_FILE, problem, "correct admin.token_file, or use --token-file") from None


def refuse_root(file: str | None, instead: str = "systemctl") -> None:
    """Settings name programs to run and files to write, so root must not run with those of the service.

    Raises:
        ConfigError: this is root, and the file or its folder belongs to the service.
    """
    if file and (owner := _other_owner(file)) and owner.pw_name == SERVICE_USER:
        problem = f"the user {SERVICE_USER} can change {file}, so root must not run with it"
        raise ConfigError("--config", problem, f"use {instead}, or sudo -u {SERVICE_USER}")


def _other_owner(file: str) -> pwd.struct_passwd | None:
    """If this is root, the other user who owns the folder of a file, or else the file."""
    with suppress(OSError, KeyError):
        if os.geteuid() == 0 and (owner := Path(file).parent.stat().st_uid or Path(file).stat().st_uid):
            return pwd.getpwuid(owner)
    return None


def _if_readable(path: str) -> str | None:
    """A relative path is left out, because it means another file here than in the node's working directory."""
    return path if Path(path).is_absolute() and "\0" not in path and os.access(path, os.R_OK) else None
