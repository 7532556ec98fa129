"""Sessions of viewers: signs their URLs, and follows playlists as a player does."""

import re
from urllib.parse import urljoin, urlsplit

from edge.public.signing.container import claim_for_prefix
from edge.public.signing.keys import read_signing_key
from edge.public.signing.token import create_token
from surface.origin import PLAYLISTS
from surface.processes import get, until
from surface.releases import STORED

AUTHORITY = "https://video.example.com"  # is only compared with tokens
KEYS = STORED / "signing.json"  # the keys "HS256" and "ES256"
NEVER = 4_102_444_800  # the year 2100; nginx compares seals with the real clock
OTHER_FORMATS = ("akamai", "cloudfront", "cat")
SETTINGS = {
    "node__zone": "pune",
    "signing__keys_file": str(KEYS),
    "signing__required_prefixes": "/paid/",
    "signing__authority": AUTHORITY,
    "gossip__keys_file": str(STORED / "cluster.key"),  # the seals of ES256 are derived from it
    "monsoon__enabled": "false",  # on a busy machine it would refuse viewers
}


def signed(path, subscriber, key="HS256"):
    """A path with a token for all of /paid/."""
    claims = {"exp": NEVER, "cdniv": 1, "cdniuc": claim_for_prefix(f"{AUTHORITY}/paid/"), "sub": subscriber}
    return f"{path}?URISigningPackage={create_token(claims, read_signing_key(str(KEYS), key, 'key'))}"


def with_other_tokens(keys_folder, folder):
    """`SETTINGS`, and for each format of other CDNs a service below /FORMAT/, with the keys FORMAT.keys."""
    services = (
        f'[[services]]\nname = "{form}"\npaths = ["/{form}/"]\nsigning = true\nsigning_format = "{form}"\n'
        f'signing_keys_file = "{keys_folder / form}.keys"\n'
        for form in OTHER_FORMATS
    )
    (folder / "services.toml").write_text("".join(services), "utf-8")
    return SETTINGS | {"cache__services_file": str(folder / "services.toml")}


def begin(one, path):
    """Begin a session at `/v1/route`. Return what the player requests from then on; the last is a segment."""
    target = f"/v1/route{path}"
    # A node is ready up to a second before it reports that it takes viewers.
    until(lambda: b"/edge-node=" in get(one.public, target).body, f"{one.name} names no node for the viewer")
    document = get(one.public, target).body.decode()
    if ".mpd" in path:
        base = urljoin(target, re.search(r"<BaseURL>(.*?)<", document)[1])
        segment = re.search(r'media="(.*?)"', document)[1].replace("$Number$", "7")
        return [urljoin(base, segment)]
    playlist = urljoin(target, document.split()[-1])
    return [playlist, urljoin(playlist, follow(one.public, playlist).body.decode().split()[-2])]


def follow(port, target):
    """The response to a viewer, after a redirect to another node."""
    answer = get(port, target)
    if answer.status in (302, 307):
        to = urlsplit(answer.headers["Location"])
        assert to.hostname == "127.0.0.1", to
        return get(to.port, to._replace(scheme="", netloc="").geturl())
    return answer


def plays(target, answer):
    """Whether a response has what the target of a session names."""
    path = re.sub(r"^/v1/route|/edge-(?:node|token)=[^/]*|\?.*", "", target)
    if path.endswith(".m3u8"):
        return answer.status == 200 and re.sub(rb"\?.*", b"", answer.body) == PLAYLISTS["playlist.m3u8"]
    return answer.status == 200 and answer.body.startswith(f"{path} ".encode())


def without_route(target):
    """The target of a session as any node serves it itself, without a redirect."""
    return re.sub(r"^/v1/route/edge-node=[^/]*", "", target)


def forgeries(target):
    """A target with a token in its path, changed in ways that must be refused, by what is changed."""
    mark = re.search(r"edge-token=([^/]*)/", target)
    *_, seal, _, claims, signature = mark[1].split(".")
    other_signature = ("B" if signature[0] == "A" else "A") + signature[1:]
    other_claims = signed("", "somebody-else").split(".")[1]
    return {
        "signature": target.replace(signature, other_signature),
        "claims": target.replace(claims, other_claims),
        # A wrong seal alone is no reason to refuse: then the JWT counts.
        "seal and signature": target.replace(seal, "A" * len(seal)).replace(signature, other_signature),
        "no token": target.replace(mark[0], ""),
    }
