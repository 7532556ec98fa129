"""Reads the description of a cluster, writes a folder for each host, and finds what has changed."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from edge.config.toml import line_of, read_toml
from edge.hosts.description import KEYS_FOLDER, Cluster, parse_cluster
from edge.hosts.files import INSTALL, MAIN_FILES, Files, cluster_files
from edge.hosts.keys import keys_of
from edge.model import ConfigError
from edge.net.key_files import create_key_file, replace_file
from edge.net.text import printable
from edge.net.text_files import read_text


class Change(NamedTuple):
    """How a folder differs from the last run."""

    is_new: bool
    has_changed: bool
    restarts: list[str]  # services
    stops: list[str]


class Written(NamedTuple):
    """The result of `write_folders`."""

    cluster: Cluster
    changes: dict[str, Change]  # by folder
    removed: dict[str, list[str]]  # hosts that the description no longer has, with their services


def write_folders(description: Path, out: Path) -> Written:
    """Write the keys, the folders of hosts and that for monitoring. After a mistake, nothing is written.

    Raises:
        ConfigError: the description has a mistake, or a file cannot be read or written.
    """
    text = read_text(str(description), "--cluster")
    document = read_toml(
        text, str(description), 'use field = "value" lines, and a [zones.NAME] line for each zone'
    )
    try:
        with _with_lines(description, text):
            cluster = parse_cluster(document)
        keys = keys_of(cluster, out)
        with _with_lines(description, text):
            folders = cluster_files(cluster, keys, description.parent)
        _write_keys(out / KEYS_FOLDER, keys)
        changes = {name: _write_folder(out / name, files) for name, files in folders.items()}
        former = {
            script.parent.name: _services_in(script.parent) for script in sorted(out.glob(f"*/{INSTALL}"))
        }
    except OSError as error:
        problem = f"{error.filename or out} cannot be written: {error.strerror}"
        # Another directory would get other keys, and the next run calls what was written now unchanged.
        hint = "make that possible, run this again, and then install the folders of all hosts"
        raise ConfigError("DIRECTORY", problem, hint) from None
    return Written(
        cluster,
        changes,
        {name: services for name, services in former.items() if services and name not in folders},
    )


@contextmanager
def _with_lines(description: Path, text: str) -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        line = line_of(text, error.field.split("."))
        place = f"{description}:{line}" if line else description
        raise ConfigError(f"{place}: {printable(error.field)}", error.problem, error.hint) from None


def _write_keys(folder: Path, keys: dict[str, bytes]) -> None:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for name, key in keys.items():
        if not (folder / name).exists():
            create_key_file(str(folder / name), key, "DIRECTORY")


def _write_folder(folder: Path, files: Files) -> Change:
    is_new = not folder.exists()
    changed = []
    for path, file in files.items():
        target = folder / path.relative_to("/")
        if target.exists() and target.read_bytes() == file.content:
            continue
        target.parent.mkdir(parents=True, exist_ok=True)
        replace_file(target, file.content)
        if file.kind == "public":
            target.chmod(0o755 if path.name == INSTALL else 0o644)
        changed.append(file.service)
    stops = [service for service in _services_in(folder) if MAIN_FILES[service] not in files]
    for service in stops:
        (folder / MAIN_FILES[service].relative_to("/")).unlink()
    return Change(is_new, bool(changed), sorted(set(changed) - {""}), stops)


def _services_in(folder: Path) -> list[str]:
    return [service for service, path in MAIN_FILES.items() if (folder / path.relative_to("/")).exists()]
