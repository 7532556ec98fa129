"""A service that needs tokens and is restricted to India, with viewers behind a proxy."""

from urllib.parse import urljoin

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST
from edge.config import TOKEN_FIELD
from geoip import country, write_database
from public.signing.signer import HOST

MAIN = "/live/main.m3u8"
INDIA, USA = "1.0.0.1", "2.0.0.1"
LIVE = '[[services]]\nname = "live"\npaths = ["/live/"]\nsigning = true\nallow = ["IN"]\n'


def write_services(folder, text):
    (folder / "new").write_text(text)
    return str((folder / "new").replace(folder / "services.toml"))


def paid_settings(folder, origin, signer, services=LIVE):
    """The settings of a node. The origin gets a stream."""
    cached = {"Cache-Control": "max-age=600"}
    origin.serve(MAIN, b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/playlist.m3u8\n", cached)
    origin.serve(PLAYLIST, ENDED_PLAYLIST, cached)
    origin.serve("/live/v240/7.m4s", b"media", cached)
    countries = {"1.0.0.0/8": country("IN"), "2.0.0.0/8": country("US")}
    return {
        "cache__origin": origin.url,
        "cache__services_file": write_services(folder, services),
        "signing__keys_file": str(signer.file),
        "signing__authority": HOST,
        "routing__trusted_proxies": "127.0.0.1",
        "routing__geoip_files": write_database(folder / "countries.mmdb", countries),
    }


async def get(subject, path, address=INDIA, **fields):
    return await subject.get(path, **{"X_Forwarded_For": address} | fields)


async def segment_for(subject, token):
    """The URL of a segment, as a player with this token finds it. Behind nginx, the token is in the path."""
    return await first_segment(subject, f"{MAIN}?{TOKEN_FIELD}={token}")


async def first_segment(subject, path):
    """The URL of the first segment that a playlist leads to."""
    while ".m3u8" in path:
        lines = (await get(subject, path, Origin="https://example.com")).body.decode().splitlines()
        path = urljoin(path, next(line for line in lines if not line.startswith("#")))
    return path


async def stored(subject, path, address=INDIA, **fields):
    """Whether an object is a hit; behind nginx, in nginx."""
    answer = await get(subject, path, address, **fields)
    assert answer.status == 200, answer.body
    return answer.cache == "hit" if subject.backend == "nginx" else answer.cache.startswith("hit")
