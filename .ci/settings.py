"""Writes docs/SETTINGS.md: every setting, read from `edge.config`.

`make settings` fails if the page is out of date; `make settings ARGS=--write` updates it.
"""

import argparse
import sys
from pathlib import Path
from typing import get_args, get_origin, get_type_hints

ROOT = Path(__file__).resolve().parent.parent
if str(ROOT) not in sys.path:
    sys.path.insert(0, str(ROOT))

from edge.config import Config, field_types  # noqa: E402
from edge.config.cdns import Cdn  # noqa: E402
from edge.config.services import Service  # noqa: E402
from edge.config.values import FieldType, accepted, default_of, example_of, fields_of  # noqa: E402

PAGE = ROOT / "docs/SETTINGS.md"
HEAD = """# Settings

A cluster needs none of these to start. This page is generated from the code by `make settings ARGS=--write`.

In a cluster file, write `section.field = value` below `[settings]`.
[The chart has the same names](concepts.md#where-settings-go). `edge run` also takes variables and flags. Flags
override variables, and variables override the file that `--config` or `EDGE_CONFIG` names:

```text
[log]                  EDGE_LOG_LEVEL=debug        --log-level debug
level = "debug"
```

- Numbers may have a unit: `10s`, `5m`, `1h30m`, `512MiB`, `1.5Mbit/s`, `40%`. Without one, they are in the unit that
  the table names.
- Words may be in upper or lower case; `yes`, `on`, `no` and `off` are accepted for `true` and `false`.
- In variables and flags, lists are separated by commas: `10.0.0.1:7700,10.0.0.2:7700`.
- A change needs a restart. Services, CDNs and reloaded files need none, and `SIGHUP` applies the section `log`.

`edge config show` prints what a node would use, and where each value comes from.
"""
TABLE = "| setting | meaning | accepted | default |\n| --- | --- | --- | --- |\n"
COMMON = """
    cache.services_file cache.s3_keys_file cache.shield_zone origin.check_path cache.fill_timeout_s
    nginx.max_bytes cache.memory_bytes node.workers node.capacity admission.kbps node.drain_s
    node.region node.tags routing.geoip_files routing.places_file routing.providers routing.trusted_proxies
    dns.records_file signing.issuers admin.tokens_file
    steering.enabled quality.reroute monsoon.enabled admission.enabled prewarm.enabled
    log.level log.format log.access_path log.access_addresses
""".split()  # noqa: SIM905
# The other settings of gossip are the protocol's constants.
GOSSIP_OF_OPERATORS = """
    bind advertise backup_bind backup_advertise backup_kbps seeds keys_file datagram_bytes partner_regions quarantine
    keep_s events_max members_max
""".split()  # noqa: SIM905
CONSTANTS = (
    "**Leave these as they are.** They are settings for experiments and tests. "
    "[PROTOCOL](PROTOCOL.md#reasons-for-defaults) has the reasons for their values."
)
# Lists of tables, which are in the same file or in that of `cache.services_file`.
TABLES = {"services": Service, "cdns": Cdn}


def example(field: FieldType) -> str:
    """A line of a TOML file that sets it."""
    kind, text = get_args(field.type)[0], example_of(field)
    if get_origin(kind) is tuple:
        items = [item if item.isdigit() else f'"{item}"' for item in text.split(",")]
        value = f"[{', '.join(items)}]"
    elif get_origin(kind) is dict:
        pairs = (item.split("=") for item in text.split(","))
        value = "{ " + ", ".join(f'{key} = "{one}"' for key, one in pairs) + " }"
    else:
        value = text if kind in (bool, int, float) and not text.endswith("B") else f'"{text}"'
    return f"{field.name} = {value}"


def page() -> str:
    """The text of docs/SETTINGS.md."""
    fields = {field.path: field for field in field_types()}
    common = [fields[path] for path in COMMON]
    constants = [
        field
        for field in fields.values()
        if field.section == "gossip" and field.name not in GOSSIP_OF_OPERATORS
    ]
    parts = [HEAD, _section("Settings that operators set", "Most clusters need only a few of them.", common)]
    for name, kind in (*TABLES.items(), *get_type_hints(Config).items()):
        others = [field for field in fields_of(kind, name) if field not in (*common, *constants)]
        parts.append(_section(f"[[{name}]]" if name in TABLES else f"[{name}]", kind.__doc__.strip(), others))
    return "\n".join([*parts, _section("The protocol's constants", CONSTANTS, constants)])


def _section(title: str, text: str, fields: list[FieldType]) -> str:
    return f"## {title}\n\n{text}\n\n{TABLE}{''.join(map(_row, fields))}"


def _row(field: FieldType) -> str:
    name = field.name if field.section in TABLES else field.path
    description = field.description.replace("*", "\\*")  # no emphasis
    if default := default_of(field):
        return f"| `{name}` | {description} | {accepted(field)} | `{default}` |\n"
    return f"| `{name}` | {description} | {accepted(field)}: `{example(field).partition(' = ')[2]}` | |\n"


def main() -> None:
    """Compare the page with the code, or write it."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="update docs/SETTINGS.md")
    if parser.parse_args().write:
        PAGE.write_text(page(), "utf-8")
    elif PAGE.read_text("utf-8") != page():
        sys.exit("docs/SETTINGS.md is out of date; run `make settings ARGS=--write`")
    print("docs/SETTINGS.md is up to date")


if __name__ == "__main__":
    main()
