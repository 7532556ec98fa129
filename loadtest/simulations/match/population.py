"""The cities, languages and providers of the viewers of a simulated match."""

import numpy as np

from loadtest.load.scenario.audience import cities_of, has_own_cities
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.fleet import Floats

# Assumption: languages of the viewers in each city, as shares.
_LANGUAGE_SHARES: dict[str, dict[str, float]] = {
    "mumbai": {"hi": 0.6, "en": 0.2, "mr": 0.2},
    "delhi": {"hi": 0.8, "en": 0.2},
    "bangalore": {"kn": 0.5, "en": 0.25, "hi": 0.25},
    "hyderabad": {"te": 0.6, "hi": 0.25, "en": 0.15},
    "chennai": {"ta": 0.75, "en": 0.25},
    "kolkata": {"bn": 0.6, "hi": 0.25, "en": 0.15},
    "pune": {"mr": 0.4, "hi": 0.4, "en": 0.2},
    "ahmedabad": {"hi": 0.5, "gu": 0.35, "en": 0.15},
}
_ONE_LANGUAGE = {"en": 1.0}  # of all other cities
_ISP_SHARES = {"airtel": 0.35, "bsnl": 0.15, "jio": 0.50}  # of the viewers of each built-in city; assumption


class Population:
    """Shares of the viewers; arrays are by zone and language."""

    def __init__(self, audience: Audience) -> None:
        cities = cities_of(audience)
        self.languages_by_zone = {one.name: _LANGUAGE_SHARES.get(one.name, _ONE_LANGUAGE) for one in cities}
        by_zone = self.languages_by_zone.values()
        self.languages = tuple(sorted({language for each in by_zone for language in each}))
        self.spoken: Floats = np.array([[each.get(one, 0.0) for one in self.languages] for each in by_zone])
        self.shares: Floats = np.array([one.share for one in cities])[:, None] * self.spoken  # of all viewers
        self.groups = tuple((int(zone), int(language)) for zone, language in np.argwhere(self.spoken > 0))
        self.isp_shares = _ISP_SHARES
        if has_own_cities(audience) or any(one.isp for one in audience.city):
            self.isp_shares = {
                one.isp: sum(each.share for each in cities if each.isp == one.isp) for one in cities
            }
