"""Players follow content steering with signed URLs between nodes with different ports, also if one is killed."""

import asyncio

import orjson
import pytest

from edge.config import TOKEN_FIELD
from edge.demo.reserved_ports import reserve_ports
from edge.public.signing.container import claim_for_prefix
from http_client import fetch
from live_demo.browser import wait_for
from needs import CHROMIUM, needs
from nginx.site import Site, nodes_for_viewers
from players.balancer import Balancer
from players.browser import start_player
from public.signing.signer import Signer
from wait import until

pytestmark = needs("ffmpeg", "nginx", "npm", CHROMIUM)

# Shaka Player avoids a host, whatever the port, for a minute after a request has failed.
NODES = {"pune": "127.0.0.2", "goa": "127.0.0.3"}
HOST = "tv.localhost"  # browsers resolve it to 127.0.0.1
REQUESTED = "performance.getEntriesByType('resource').map(({ name }) => name)"
SEGMENTS = f"{REQUESTED}.filter(name => name.includes('.m4s'))"


@pytest.fixture
async def balancer():
    """The address that viewers know."""
    balancer = Balancer()
    await balancer.start()
    yield balancer
    await balancer.stop()


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def signing(request, balancer, signer, tmp_path):
    """Settings for signed URLs; in a service if the parameter of `sites` says so."""
    if "service" not in request.node.callspec.params["sites"]:
        return {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/live/"}
    balancer.url = balancer.url.replace("127.0.0.1", HOST)
    file = tmp_path / "services.toml"
    file.write_text(
        f'[[services]]\nname = "tv"\nhosts = ["{HOST}"]\nsigning = true\nsigning_keys_file = "{signer.file}"\n'
    )
    return {"cache__services_file": str(file)}


@pytest.fixture
async def sites(request, origin, running, http, tmp_path, balancer, signing):
    """By node: the URL for viewers, and a function that kills its nginx."""
    sites = {}
    steering = {"steering__enabled": "true", "steering__ttl_s": "2", "steering__server": balancer.url}
    settings = {"node__zone": "west", **steering, **signing}
    for (name, host), port in zip(NODES.items(), reserve_ports(len(NODES)), strict=True):
        settings["public__bind"] = f"{host}:{port}"
        if "nginx" in request.param:
            seeds = ",".join(str(one.member.address) for one in running.nodes.values())
            site = Site(tmp_path / name, origin.url, http, node__name=name, gossip__seeds=seeds, **settings)
            site.url = f"http://{host}:{port}"
            # It reads the services again when the node has written them.
            await site.start_nginx(by_script=True)
            await site.start_node(running)
            sites[name] = (site.url, site.kill_nginx)
        else:
            node = await running.start(name, **settings)
            sites[name] = (node.member.public, lambda: asyncio.sleep(0))
    nodes = running.nodes.values()
    await until(lambda: all(nodes_for_viewers(node) == len(NODES) for node in nodes))
    balancer.backends = [url for url, _ in sites.values()]
    yield sites
    for _, kill_nginx in sites.values():
        await kill_nginx()


@pytest.fixture
async def stream(encoder):
    """Starts a live stream; returns its path."""

    async def start(name):
        if name == "main.mpd":
            await encoder.start(name, "red")
        else:  # ffmpeg needs a bitrate for its multivariant playlist
            await encoder.start("main.m3u8", "red", "-b:v", "100k", "-master_pl_name", name)
        await encoder.wait_for_segments(3)
        return f"/live/{name}"

    return start


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("sites", "player", "name"),
    [
        ("node", "hls.js", "multivariant.m3u8"),
        ("node with a service", "Shaka Player", "multivariant.m3u8"),
        ("node", "Shaka Player", "main.mpd"),
        ("node with a service", "dash.js", "main.mpd"),
        ("nginx with a service", "hls.js", "multivariant.m3u8"),
        ("nginx", "Shaka Player", "multivariant.m3u8"),
        ("nginx with a service", "Shaka Player", "main.mpd"),
        ("nginx", "dash.js", "main.mpd"),
    ],
    indirect=["sites"],
)
async def test_player_goes_on_at_another_node(
    sites, balancer, signer, running, origin, stream, page, http, player, name
):
    token = signer.token(cdniuc=claim_for_prefix(f"{balancer.url}/live/"))
    await start_player(page, origin, player, f"{balancer.url}{await stream(name)}?{TOKEN_FIELD}={token}")
    await wait_for(page, f"video.currentTime > 0 && {SEGMENTS}.length > 3")
    steering = next(url for url in await page.evaluate(REQUESTED) if "/v1/steering/" in url)
    used, other = orjson.loads((await fetch(http, steering.replace(HOST, "127.0.0.1"))).body)[
        "PATHWAY-PRIORITY"
    ][:2]
    assert (await page.evaluate(SEGMENTS))[-1].startswith(sites[used][0])
    await running.crash(used)
    await sites[used][1]()
    await wait_for(page, f"{SEGMENTS}.filter(name => name.startsWith('{sites[other][0]}')).length > 2")
    position = await page.evaluate("video.currentTime")
    await wait_for(page, f"video.currentTime > {position} + 2")
