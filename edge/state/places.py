"""Where a viewer is. Routing uses all that is known; figures and caps are kept for each zone and provider."""

from typing import NamedTuple


class Place(NamedTuple):
    """Location of a viewer; unknown parts are empty."""

    zone: str = ""
    region: str = ""
    isp: str = ""


UNKNOWN_PLACE = Place()

ZoneIsp = tuple[str, str]  # an empty provider stands for the whole zone
