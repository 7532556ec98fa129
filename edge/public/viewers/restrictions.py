"""The first part of the phase `authorize`: refuses viewers in countries and networks that a service excludes."""

import logging
from functools import lru_cache

from edge.config.cdns import Cdn
from edge.config.protection import RestrictedPaths
from edge.decide.viewers.restrictions import REASONS, Restriction
from edge.http.request import Request
from edge.http.response import Response, text_response
from edge.public.viewers.geo import Locator

log = logging.getLogger(__name__)

REFUSAL = "this content is not available at your location"
_REMEMBERED_PATHS = 4096


class PlaceGuard:
    """Checks the address of a viewer against the lists of the service that restricts the requested path."""

    def __init__(self, locator: Locator, paths: RestrictedPaths) -> None:
        self._locator = locator
        self.restricted_by = lru_cache(_REMEMBERED_PATHS)(self._find_service)
        self.refused = dict.fromkeys(REASONS, 0)
        self.update(paths)

    def update(self, paths: RestrictedPaths) -> None:
        """Use these restrictions from now on."""
        self._paths = paths
        self._restrictions = {
            service.name: Restriction(service) for service in paths.table.services if service.is_restricted
        }
        # Only for `rules`, which must change when a list does.
        self._lists = hash(
            tuple((service.name, service.allow, service.deny) for service in paths.table.services)
        )
        self.restricted_by.cache_clear()

    @property
    def rules(self) -> object:
        """Changes whenever a decision may."""
        return self._lists, self._locator.version

    def warn_if_blind(self) -> None:
        """Log an error for each service that lists countries although no file has any."""
        for name, restriction in self._restrictions.items():
            if restriction.has_countries and not self._locator.knows_countries:
                log.error(
                    "service %s lists countries, but no file has any, so it refuses all but its allowed networks; "
                    "add a Country or City database to routing.geoip_files",
                    name,
                )

    def authorize(self, request: Request) -> Response | None:
        """A 403 response, which is counted, if the viewer's location is excluded from an object; else None."""
        if not self._restrictions:
            return None
        reason = self._refusal(request, self.restricted_by(request.path))
        if not reason:
            return None
        self.refused[reason] += 1
        response = text_response(403, f"{REFUSAL}: {reason}\n")
        response.refusal = reason
        return response

    def _refusal(self, request: Request, service: str) -> str:
        """Why the service with a name excludes a viewer; empty if it does not."""
        if (restriction := self._restrictions.get(service)) is None or request.is_prefetch:
            return ""
        locator = self._locator
        return restriction.refusal(request.address, locator.country_of if locator.knows_countries else None)

    def allows_at_cdn(self, request: Request, path: str, cdn: Cdn) -> bool:
        """Whether a viewer may get a normal path inside the cluster, and all that another CDN has in its folder."""
        if not self._restrictions:
            return True
        paths = (path, *self._paths.prefixes_at_cdn(path[: path.rfind("/") + 1], cdn))
        return not any(self._refusal(request, self.restricted_by(prefix)) for prefix in paths)

    def _find_service(self, path: str) -> str:
        """The name of the service whose lists apply to a raw path inside the cluster; empty if none do."""
        found = self._paths.requirement(path)
        return found.service.name if found else ""
