"""The configuration of the baseline's caches: nginx without `edge`."""

import re
from pathlib import Path

from jinja2 import Template

from edge.demo.origin import media, playlist
from loadtest.checks.comparison.scenarios import Trouble
from loadtest.checks.comparison.topology import PUBLIC_PORT, STREAM_PATH, Zone, other_zones, zone_url
from loadtest.load.nodes.network import Host

_PEER_PORT = 7784
_CONFIG = Path(__file__).with_name("plain_cache.conf.j2")


def plain_cache_config(host: Host, zone: Zone, folder: Path, trouble: Trouble) -> str:
    """A cache that fills from the first origin. While that fails, it uses the backup origin, or else other zones."""
    primary, *backup_origins = trouble.origins
    backups = [one for other in other_zones(zone) for one in other.caches]
    template: Template = Template(_CONFIG.read_text("utf-8"), trim_blocks=True, lstrip_blocks=True)
    return template.render(
        folder=folder,
        address=host.address,
        origin=f"{primary.address}:{PUBLIC_PORT}",
        backup_origins=backup_origins,
        backups=backups,
        public_port=PUBLIC_PORT,
        peer_port=_PEER_PORT,
        timeout="5s" if trouble.has_cold_zone else "500ms",  # 25 round trips to the origin
        stream_path=STREAM_PATH,
        multivariant=redundant_playlist(zone),
    )


def redundant_playlist(zone: Zone) -> str:
    """The origin's multivariant playlist with copies of all renditions in the other zones, the nearest first."""
    text = playlist.multivariant(media.load())
    renditions, folder = text[text.index("#EXT-X-MEDIA:") :], STREAM_PATH.rpartition("/")[0]
    for other in other_zones(zone):
        copy = re.sub(r"[\w-]+/playlist\.m3u8", rf"{zone_url(other)}{folder}/\g<0>", renditions)
        text += copy.replace('"audio"', f'"audio-{other.name}"')
    return text
