"""The path prefixes that the objects of a service have inside the cluster, for example to purge them."""

from edge.config.services import Service, ServiceTable


def service_prefixes(table: ServiceTable, service: Service, within: str = "/") -> dict[str, tuple[str, ...]]:
    """The prefixes of all objects of a service whose paths begin with `within`, as viewers see them.

    Each is mapped to the longer prefixes that belong to other services. The result is empty if the service has none.
    """
    if service.hosts:
        return {service.scope + within: ()}
    others = [f"{other.scope}/" for other in table.services if other.hosts]
    others += [
        path for other in table.services if other is not service and not other.hosts for path in other.paths
    ]
    found: dict[str, tuple[str, ...]] = {}
    for start in sorted({_longer(path, within) for path in service.prefixes}):
        is_covered = any(
            start.startswith(prefix) and not start.startswith(rest) for prefix, rest in found.items()
        )
        if start and not is_covered and table.of_path(start) is service:
            found[start] = tuple(sorted(path for path in others if path.startswith(start)))
    return found


def _longer(path: str, other: str) -> str:
    """The longer one of two prefixes, or "" if no path begins with both."""
    if path.startswith(other):
        return path
    return other if other.startswith(path) else ""
