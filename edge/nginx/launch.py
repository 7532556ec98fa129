"""Runs nginx with the chart's `nginx.sh`, and gives a running one a new configuration."""

import asyncio
import errno
import fcntl
import os
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from edge.chart_files import NGINX_SCRIPT
from edge.config import Config
from edge.config.sizing import size_nginx
from edge.model import ConfigError
from edge.net.congestion import use_bbr
from edge.net.key_files import lock_folder, rewrite_file
from edge.net.machine import read_machine
from edge.nginx.config import digest_of_rules, listen_addresses
from edge.nginx.shared_folder import FIELD
from edge.nginx.status import StubStatus

_CONF = "nginx.conf"
_LOCK = "nginx.lock"
_TIMEOUT_S = 10
_POLL_S = 0.1
# As in the chart: nginx stops accepting just after the node has drained, and then waits as long as the node does.
_AFTER_DRAIN_S = 0.5
_CLOSE_MIN_S = 2.0
_DESCRIPTOR_MAX = 9  # the script has to close its copies, and sh cannot name higher ones


def nginx_version() -> str:
    """The output of `nginx -V`; empty if there is no nginx."""
    try:
        done = _run_nginx("-V")
    except OSError, subprocess.SubprocessError:
        return ""
    return "" if done.returncode else done.stderr


def run(config: Config, text: str, warn: Callable[[str], None]) -> NoReturn:
    """Write a configuration into `nginx.folder`, and replace this process by the script.

    Raises:
        ConfigError: the folder is not writable, or another nginx uses it.
    """
    folder = Path(config.nginx.folder)
    try:
        if not folder.exists():
            folder.mkdir(parents=True)
            if os.geteuid() == 0:  # the node has to write there
                shutil.chown(folder, config.nginx.user)
        if not _lock(folder):
            hint = "to give it new settings, use --reload"
            raise ConfigError(FIELD, f"another `edge nginx` uses {folder}", hint)
        (folder / _CONF).write_text(text, "utf-8")
    except OSError as error:
        raise _unusable(folder, error) from None
    listeners = _bind_listeners(config)
    if warning := use_bbr(listeners):
        warn(warning)
    inherited = {"NGINX": "".join(f"{listener.fileno()};" for listener in listeners)} if listeners else {}
    drain_s = config.node.drain_s
    times = {"LEAVE_AFTER_S": f"{drain_s + _AFTER_DRAIN_S:g}", "CLOSE_S": f"{max(_CLOSE_MIN_S, drain_s):g}"}
    watched = filter(None, (config.public.tls_cert_file, config.public.tls_key_file))
    # Python ignores SIGPIPE, a shell's background job the others; the script could not trap an ignored signal.
    for number in (signal.SIGPIPE, signal.SIGINT, signal.SIGQUIT):
        signal.signal(number, signal.SIG_DFL)
    command = ["sh", str(NGINX_SCRIPT), str(folder / _CONF), str(folder), *watched]
    os.execve("/bin/sh", command, _environment() | times | inherited)  # noqa: S606


def reload(config: Config, text: str) -> bool:
    """Give the running nginx a configuration, and wait until it has it. False if it had this one already.

    Raises:
        ConfigError: no script is running, the folder is not writable, or nginx does not take the configuration.
    """
    folder = Path(config.nginx.folder)
    try:
        if not folder.exists() or _lock(folder):
            raise ConfigError(FIELD, f"no `edge nginx` uses {folder}", "start it without --reload")
        with lock_folder(folder, FIELD):
            if (former := (folder / _CONF).read_text("utf-8")) != text:
                _replace_configuration(folder, text)
            if not asyncio.run(_has_rules(config)):  # `nginx -t` does not notice that a port is in use
                rewrite_file(folder / _CONF, former.encode())
                problem = f"has not taken the configuration within {_TIMEOUT_S} s"
                raise ConfigError("nginx", problem, "its log says why; it keeps the former one")
    except OSError as error:
        raise _unusable(folder, error) from None
    return former != text


def _replace_configuration(folder: Path, text: str) -> None:
    """The script then reloads nginx."""
    new = folder / f"{_CONF}.new"
    new.write_text(text, "utf-8")
    done = _run_nginx("-t", "-q", "-e", "stderr", "-p", str(folder), "-c", str(new))
    if done.returncode:
        new.unlink()
        reason = done.stderr.strip().partition("\n")[0]
        raise ConfigError("nginx", f"refuses the new configuration: {reason}", "it keeps the former one")
    new.replace(folder / _CONF)


async def _has_rules(config: Config) -> bool:
    """Whether nginx reports the rules and sizes of these settings in time."""
    wanted = (digest_of_rules(config), size_nginx(config, read_machine()))
    status = StubStatus(config)
    polling = asyncio.create_task(status.run())
    deadline = time.monotonic() + _TIMEOUT_S
    while (status.rules, status.sizing) != wanted and time.monotonic() < deadline:  # noqa: ASYNC110  (no event says it)
        await asyncio.sleep(_POLL_S)
    polling.cancel()
    return (status.rules, status.sizing) == wanted


def _bind_listeners(config: Config) -> list[socket.socket]:
    """The TCP sockets for viewers, which nginx inherits because it has no directive for congestion control.

    nginx keeps them across reloads. It binds any that are missing here, or says why that fails.
    """
    addresses = listen_addresses(config.public.bind, "public.bind")
    addresses += listen_addresses(config.public.proxy_protocol_bind, "public.proxy_protocol_bind")
    listeners = []
    for address in addresses:
        family = socket.AF_INET6 if ":" in address.host else socket.AF_INET
        with suppress(OSError):
            listener = socket.create_server(address, family=family)
            if listener.fileno() > _DESCRIPTOR_MAX:
                listener.close()
                break
            listener.setblocking(False)
            listener.set_inheritable(True)
            listeners.append(listener)
    return listeners


def _lock(folder: Path) -> bool:
    """Lock the folder until this process ends; False if another one has. Children do not inherit this kind of lock."""
    descriptor = os.open(folder / _LOCK, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(descriptor)
        if error.errno not in (errno.EACCES, errno.EAGAIN):
            raise
        return False
    os.set_inheritable(descriptor, True)
    return True


def _unusable(folder: Path, error: OSError) -> ConfigError:
    hint = "choose a folder that this user may write"
    return ConfigError(FIELD, f"{error.filename or folder} cannot be used: {error.strerror}", hint)


def _run_nginx(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["nginx", *arguments]
    return subprocess.run(  # noqa: S603
        command, env=_environment(), capture_output=True, text=True, timeout=_TIMEOUT_S, check=False
    )


def _environment() -> dict[str, str]:
    """That of this process. On Debian, only root has the folder of nginx in its PATH."""
    return dict(os.environ, PATH=f"{os.environ.get('PATH', os.defpath)}:/usr/local/sbin:/usr/sbin")
