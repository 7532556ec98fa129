"""Other CDNs that operators add, drain or remove while the cluster runs.

A change overrides the configuration until it is reset. Settings that name files, such as those for signed URLs, can
only be configured.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from edge.config.cdns import CDNS_MAX, Cdn, cdn_fields, check_cdn
from edge.config.tables import convert_table
from edge.decide.orders.origin_changes import Action
from edge.model import ConfigError

SETTINGS = (
    *("url", "role", "percent", "max_mbps", "viewer_kbps", "session_s", "services"),
    *("check_path", "checks_access", "purge"),
)


class CdnChange(NamedTuple):
    """The latest change of one CDN."""

    name: str
    action: Action  # "drain": it gets no new viewers, but is still checked; "reset": as configured
    settings: Mapping[str, Any]  # in place of the configured ones
    accepted_by: str = ""  # name of the node that accepted it

    def apply(self, cdn: Cdn | None) -> Cdn | None:
        """The changed CDN; None if it is not used. Without a configured one, the settings must be complete.

        Raises:
            ConfigError: a setting is invalid.
        """
        if self.action == "reset":
            return cdn
        if self.action == "remove":
            return None
        if unknown := [name for name in self.settings if name not in SETTINGS]:
            raise ConfigError(unknown[0], "cannot be changed while the cluster runs", "configure it")
        # Parse the settings as if they were in the configuration file. A configured CDN takes only the given ones.
        values = convert_table(cdn_fields(), {"url": "", "name": self.name} | dict(self.settings), str)
        changed = replace(cdn, **{name: values[name] for name in self.settings}) if cdn else Cdn(**values)
        check_cdn(changed, str)
        return drained(changed) if self.action == "drain" else changed


def drained(cdn: Cdn) -> Cdn:
    """The CDN with a share of no viewers."""
    return replace(cdn, role="share", percent=0)


def is_drained(cdn: Cdn) -> bool:
    """Whether no new viewers are sent there."""
    return cdn.role == "share" and not cdn.percent


def change_cdns(configured: Sequence[Cdn], changes: Iterable[CdnChange]) -> tuple[Cdn, ...]:
    """The CDNs in use: the configured ones with the changes applied, and then the added ones.

    A change with invalid or incomplete settings is ignored. CDNs beyond the first `CDNS_MAX` are silently left out.
    """
    cdns: dict[str, Cdn] = {cdn.name: cdn for cdn in configured}
    for change in changes:
        try:
            changed = change.apply(cdns.get(change.name))
        except ConfigError:
            continue
        if changed:
            cdns[change.name] = changed
        else:
            cdns.pop(change.name, None)
    return tuple(cdns.values())[:CDNS_MAX]
