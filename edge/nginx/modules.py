"""What differs between builds of nginx. Lines of its configuration that depend on the build end with a comment.

`edge nginx-config` and `nginx.sh` adapt these lines to the output of `nginx -V`:

- They leave out lines that end with `# needs MODULE`, if nginx lacks that. The rest works without.
- For nginx 1.25.1 and later they replace a line by what follows `# since 1.25.1: `. Every version can read the
  original, but these would warn about it.
"""

import re

from edge.nginx import protocol

SEAL = "secure_link"
SLICE = "slice"
SLOWER = {  # what happens without each
    SEAL: "worker processes check each viewer's token once a minute",
    SLICE: "worker processes serve large files",
}
_SINCE = "# since 1.25.1: "


def mark_as_needing(text: str, module: str) -> str:
    """Lines that are left out without a module."""
    return "".join(f"{line} # needs {module}\n" for line in text.splitlines())


def for_build(config: str, version: str) -> str:
    """A configuration for one nginx; `version` is its output for `-V`."""
    ends = tuple(f" # needs {module}\n" for module in SLOWER if f"http_{module}_module" not in version)
    config = "".join(line for line in config.splitlines(keepends=True) if not line.endswith(ends))
    number = re.search(r"nginx version: \w+/(\d+)\.(\d+)\.(\d+)", version)
    if number and tuple(map(int, number.groups())) >= (1, 25, 1):
        return re.sub(rf"^( *).*{re.escape(_SINCE)}", r"\1", config, flags=re.MULTILINE)
    return config


def status_header(module: str) -> str:
    """The field by which nginx's status says that it has a module."""
    return protocol.MODULE + module.replace("_", "-")
