"""The modules that nginx may lack. Lines of its configuration that need one end with a comment that names it.

`edge nginx-config` and `nginx.sh` leave these lines out if `nginx -V` does not list the module. The rest works without.
"""

from collections.abc import Iterable

SEAL, SLICE = "secure_link", "slice"
SLOWER = {  # what happens without each
    SEAL: "worker processes check each viewer's token once a minute",
    SLICE: "the main process serves large files",
}


def needing(module: str, lines: Iterable[str]) -> list[str]:
    """Lines that are left out without a module."""
    return [f"{line} # needs {module}" for line in lines]


def for_build(config: str, version: str) -> str:
    """A configuration without the lines that an nginx cannot read; `version` is its output for `-V`."""
    ends = tuple(f" # needs {module}\n" for module in SLOWER if f"http_{module}_module" not in version)
    return "".join(line for line in config.splitlines(keepends=True) if not line.endswith(ends))


def status_header(module: str) -> str:
    """The field by which nginx's status says that it has a module."""
    return f"Edge-Module-{module.replace('_', '-')}"
