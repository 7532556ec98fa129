"""Reads the description of a cluster, writes a folder for each host, and finds what has changed."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import msgspec

from edge.config.toml import KeyLines, read_toml
from edge.hosts.description import KEYS_FOLDER, Cluster, parse_cluster
from edge.hosts.files import cluster_files
from edge.hosts.install_script import INSTALL, MAIN_FILES, File, Files, essence
from edge.hosts.keys import keys_of
from edge.model import ConfigError
from edge.net.key_files import create_key_file, lock_folder, replace_file
from edge.net.text import printable
from edge.net.text_files import read_text
from edge.node.orders.key_handover import JOIN_KEY

_UNREPORTED = ".unreported.json"  # in the output folder, until a run has ended: a `Change` for each folder


class Change(NamedTuple):
    """How a folder differs from the last run."""

    is_new: bool
    has_changed: bool
    restarts: list[str]  # services
    stops: list[str]


_UNCHANGED = Change(is_new=False, has_changed=False, restarts=[], stops=[])


class Written(NamedTuple):
    """The result of `write_folders`."""

    cluster: Cluster
    changes: dict[str, Change]  # by folder
    removed: list[str]  # hosts that the description no longer has


def write_folders(description: Path, out: Path, report: Callable[[Written], None] = lambda _: None) -> None:
    """Write the keys, the folders of hosts and that for monitoring. After a mistake, nothing is written.

    If a run ends before `report` has returned, the next one reports its changes too.

    Raises:
        ConfigError: the description has a mistake, another run writes, or a file cannot be read or written.
    """
    text = read_text(str(description), "--cluster")
    document = read_toml(
        text, str(description), 'use field = "value" lines, and a [zones.NAME] line for each zone'
    )
    try:
        with _with_lines(description, text):
            cluster = parse_cluster(document)
        known_keys = set(out.glob(f"{KEYS_FOLDER}/*"))
        keys = keys_of(cluster, out)
        with _with_lines(description, text):
            folders = cluster_files(cluster, keys, description.parent)
        out.mkdir(parents=True, exist_ok=True)
        with lock_folder(out, "DIRECTORY"):
            if known_keys != set(out.glob(f"{KEYS_FOLDER}/*")):
                raise ConfigError(
                    "DIRECTORY", f"another command has just written keys into {out}", "run this again"
                )
            _write_keys(out / KEYS_FOLDER, keys)
            unreported = _read_unreported(out / _UNREPORTED)
            changes = {
                name: _change_of(out / name, files, unreported.get(name, _UNCHANGED))
                for name, files in folders.items()
            }
            replace_file(out / _UNREPORTED, msgspec.json.encode(changes))
            for name, files in folders.items():
                _write_folder(out / name, files)
            former = (script.parent.name for script in out.glob(f"*/{INSTALL}"))
            removed = sorted(name for name in former if name not in folders)
            report(Written(cluster, changes, removed))
            (out / _UNREPORTED).unlink()
    except OSError as error:
        problem = f"{error.filename or out} cannot be written: {error.strerror}"
        # Another directory would get other keys.
        raise ConfigError("DIRECTORY", problem, "make that possible, and run this again") from None


@contextmanager
def _with_lines(description: Path, text: str) -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        line = KeyLines(text).find(*error.field.split("."))
        place = f"{description}:{line}" if line else description
        raise ConfigError(f"{place}: {printable(error.field)}", error.problem, error.hint) from None


def _write_keys(folder: Path, keys: dict[str, bytes]) -> None:
    folder.mkdir(mode=0o700, exist_ok=True)
    for name, key in keys.items():
        if name == JOIN_KEY:
            replace_file(folder / name, key)
        elif not (folder / name).exists():
            create_key_file(str(folder / name), key, "DIRECTORY")


def _read_unreported(file: Path) -> dict[str, Change]:
    try:
        return msgspec.json.decode(file.read_bytes(), type=dict[str, Change]) if file.exists() else {}
    except msgspec.DecodeError:
        raise ConfigError(
            str(file), "is damaged", "delete it, run this again, and install all hosts"
        ) from None


def _change_of(folder: Path, files: Files, earlier: Change) -> Change:
    """What `_write_folder` will change, together with an earlier change."""
    targets = {folder / path.relative_to("/"): file for path, file in files.items()}
    changed = [
        "" if target.exists() and essence(target.read_bytes()) == essence(file.content) else file.service
        for target, file in targets.items()
        if not _has(target, file)
    ]
    services = {*_services_in(folder), *earlier.stops}
    stops = [service for service, path in MAIN_FILES.items() if service in services and path not in files]
    restarts = sorted({*changed, *earlier.restarts} - {"", *stops})
    return Change(
        earlier.is_new or not folder.exists(), earlier.has_changed or bool(changed), restarts, stops
    )


def _write_folder(folder: Path, files: Files) -> None:
    for path, file in files.items():
        target = folder / path.relative_to("/")
        if not _has(target, file):
            target.parent.mkdir(parents=True, exist_ok=True)
            replace_file(target, file.content)
        if file.kind in ("public", "program"):
            target.chmod(0o755 if file.kind == "program" else 0o644)
    for path in set(MAIN_FILES.values()).difference(files):
        (folder / path.relative_to("/")).unlink(missing_ok=True)


def _has(target: Path, file: File) -> bool:
    return target.exists() and target.read_bytes() == file.content


def _services_in(folder: Path) -> list[str]:
    return [service for service, path in MAIN_FILES.items() if (folder / path.relative_to("/")).exists()]
