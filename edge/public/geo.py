"""Where a viewer is: from the request itself, from headers of a trusted proxy, or from a table of networks."""

import pathlib
import re

from edge.config import RoutingConfig
from edge.decide.networks import PrefixTable
from edge.decide.places import FILE_MAX_BYTES, parse_places
from edge.decide.routing import UNKNOWN_PLACE, Place
from edge.http.request import Request
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import decode_text

_FIELD = "routing.places_file"
_NAME = re.compile(r"[^\x00-\x1f\x7f\ud800-\udfff]{1,63}")  # surrogates stand for bytes that are not UTF-8


class PlacesFile:
    """The table of networks and their places, read again when its file changes.

    Args:
        name: path of the file; empty: the table has no entries.
        must_exist: False: the table stays empty while the file cannot be used.

    Raises:
        ConfigError: the file cannot be used.
    """

    def __init__(self, name: str, *, must_exist: bool = True) -> None:
        self.table = PrefixTable[Place]()
        self.files = FileWatcher()
        self._path = pathlib.Path(name)
        self.files.add((name,), self._read, must_exist=must_exist)

    def _read(self) -> None:
        path = self._path
        try:
            with path.open("rb") as file:
                raw = file.read(FILE_MAX_BYTES + 1)
            text = decode_text(raw)
        except OSError as error:
            raise ConfigError(
                _FIELD, f"{path} cannot be read: {error.strerror}", "name a readable file"
            ) from None
        except UnicodeDecodeError:
            raise ConfigError(_FIELD, f"{path} is not UTF-8 text", "list networks and their places") from None
        if len(raw) > FILE_MAX_BYTES:
            raise ConfigError(
                _FIELD, f"{path} has more than {FILE_MAX_BYTES} bytes", "combine networks of the same place"
            )
        self.table = parse_places(text, str(path))


class Locator:
    """Finds the place of a viewer.

    Args:
        config: the headers of trusted proxies, and the table of networks.
        must_exist: see `PlacesFile`.

    Raises:
        ConfigError: the table cannot be used.
    """

    def __init__(self, config: RoutingConfig, *, must_exist: bool = True) -> None:
        self.places = PlacesFile(config.places_file, must_exist=must_exist)
        self._place_headers = (config.zone_header, config.region_header, config.isp_header)

    @property
    def knows_places(self) -> bool:
        """Whether viewers can have different places, although their requests do not say so themselves."""
        return any(self._place_headers) or bool(self.places.table)

    def place(self, request: Request, given: Place = UNKNOWN_PLACE) -> Place:
        """The place of the viewer who sent a request.

        Zone and region come from the first source that knows one of them; the ISP from the first that knows it.

        Args:
            request: the viewer's.
            given: what the request itself says, which is the first source.
        """
        place = given
        if place.zone and place.isp:
            return place
        if request.is_proxied and any(self._place_headers):
            place = _merge(place, Place(*(_name(request, header) for header in self._place_headers)))
        return self.place_of_address(request.address, place) if self.places.table else place

    def place_of_address(self, address: str, given: Place = UNKNOWN_PLACE) -> Place:
        """`given`, completed with the place of an address in the table."""
        return _merge(given, self.places.table.lookup(address) or UNKNOWN_PLACE)


def _merge(first: Place, second: Place) -> Place:
    zone, region = first[:2] if first.zone or first.region else second[:2]
    return Place(zone, region, first.isp or second.isp)


def _name(request: Request, header: str) -> str:
    """The value of a header if it is a valid name, else nothing."""
    value = request.headers.get(header, "").strip() if header else ""
    return value if _NAME.fullmatch(value) else ""
