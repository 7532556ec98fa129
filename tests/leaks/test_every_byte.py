"""A player that follows the URIs it is given gets every byte that the origin has.

Each value of a feature meets each value of every other one: of deployments and plays, there are enough for all pairs.
"""

import socket
from contextlib import AsyncExitStack
from itertools import combinations, product
from urllib.parse import quote

import aiohttp
import pytest
from aiohttp.test_utils import RawTestServer

from conformance.conftest import BACKENDS
from conformance.proxies import ReverseProxy, SpreadingProxy
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from leaks.catalogue import ENTRIES, FORMATS, Catalogue, play
from leaks.deployment import HOST
from public.signing.logins import LOGINS
from public.signing.signer import Signer

RULES = {
    "no service": None,
    "hosts": f'hosts = ["{HOST}"]\norigin_path = "/out"\n',
    "follow": 'paths = ["/live/"]\nredirects = "follow"\nquery = "none"\n',
    "paid": 'allow = ["127.0.0.0/8", "203.0.113.7"]\ncors_sites = ["https://page.example"]\n',
    "forward": 'forward_headers = ["Origin", "X-Playback-Session-Id"]\n',
}
SERVICE_FORMATS = {"hosts": "cloudfront", "follow": "cat", "paid": "akamai"}  # by rule; others have JWTs
PROXIES = {"no proxy": None, "proxy": "", "prefix": "/cdn"}
PLAYERS = {  # their header fields, and whether they keep cookies
    "browser": ({"Origin": "https://page.example"}, False),
    "app": ({"Accept-Encoding": "identity"}, False),
    "native": ({"X-Playback-Session-Id": "7"}, True),
    "ffmpeg": ({"Range": "bytes=0-", "Accept-Encoding": "identity"}, True),
}


def all_pairs(*features):
    """Few combinations, among which any two values of different features meet."""

    def pairs_in(row):
        return set(combinations(enumerate(row), 2))

    rows, chosen = list(product(*features)), []
    missing = set().union(*map(pairs_in, rows))
    while missing:
        chosen.append(max(rows, key=lambda row: len(pairs_in(row) & missing)))
        missing -= pairs_in(chosen[-1])
    return chosen


class Loopback(aiohttp.abc.AbstractResolver):
    """Every name leads to this machine."""

    async def resolve(self, host, port=0, family=socket.AF_INET):
        return [
            {
                "hostname": host,
                "host": "127.0.0.1",
                "port": port,
                "family": socket.AF_INET,
                "proto": 0,
                "flags": 0,
            }
        ]

    async def close(self):
        pass


def settings_for(folder, signer, login, signing, rule):
    settings = {"signing__keys_file": str(signer.file)} if signing != "unsigned" else {}
    if signing == "signed prefix":
        settings["signing__required_prefixes"] = "/live/"
    if RULES[rule] is not None or signing == "signed service":
        own = (login.rules if login else "signing = true\n") if signing == "signed service" else ""
        (folder / "services.toml").write_text(f'[[services]]\nname = "tv"\n{RULES[rule] or ""}{own}')
        settings["cache__services_file"] = str(folder / "services.toml")
    if rule == "paid":
        settings["log__access_path"] = str(folder / "access.log")
    return settings


@pytest.mark.nightly(but="signed service-steered-hosts")
@pytest.mark.parametrize("backend", BACKENDS)
@pytest.mark.parametrize(
    ("signing", "steering", "rule", "proxy", "address"),
    all_pairs(
        ("unsigned", "signed prefix", "signed service"),
        ("steered", "unsteered"),
        RULES,
        PROXIES,
        ("nodes", "zone address"),
    ),
)
async def test_a_player_that_follows_its_uris_gets_every_byte(
    backend, signing, steering, rule, proxy, address, origin, running, http, tmp_path
):
    catalogue, signer = Catalogue(origin, "/out" if rule == "hosts" else ""), Signer(tmp_path)
    form = SERVICE_FORMATS.get(rule) if signing == "signed service" else None
    login = form and LOGINS[form](tmp_path)
    settings = settings_for(tmp_path, signer, login, signing, rule) | {
        "cache__origin": origin.url,
        "steering__enabled": str(steering == "steered").lower(),
        "routing__trusted_proxies": "127.0.0.1",
        "monsoon__enabled": "false",
        "admission__enabled": "false",  # a busy machine would refuse the viewer
    }
    async with AsyncExitStack() as stack:
        hosts, prefix = ["localhost", "127.0.0.1"], PROXIES[proxy]
        proxies = [ReverseProxy(http, prefix) for _ in hosts if prefix is not None]
        servers = [await stack.enter_async_context(RawTestServer(one, host="127.0.0.1")) for one in proxies]
        urls = [f"http://{host}:{server.port}{prefix}" for host, server in zip(hosts, servers, strict=False)]
        if address == "zone address":
            spreading = SpreadingProxy(http, prefix or "")
            server = await stack.enter_async_context(RawTestServer(spreading, host="127.0.0.1"))
            settings["public__zone_advertise"] = f"http://localhost:{server.port}{prefix or ''}"
        zone = started_zone(
            backend, running, http, tmp_path, hosts, public_urls=urls, proxies=proxies, **settings
        )
        nodes = await stack.enter_async_context(zone)
        if address == "zone address":
            spreading.node_urls = [f"http://{one.node.config.public.bind}" for one in nodes]
        site = nodes[0].node.member.viewer_url.replace("localhost", HOST if rule == "hosts" else "localhost")
        connector = await stack.enter_async_context(aiohttp.TCPConnector(resolver=Loopback()))
        for form, player, entry in all_pairs(FORMATS, PLAYERS, ENTRIES):
            path, (headers, keeps_cookies) = f"/live/{form}/{FORMATS[form]}", PLAYERS[player]
            url = site + entry.format(path=path, quoted=quote(path))
            if login:
                url += login.token(f"{prefix or ''}/live/{form}/*", site=site.removesuffix(prefix or ""))
            elif signing != "unsigned":
                url += f"{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{site}/live/{form}/'))}"
            jar = aiohttp.CookieJar(unsafe=True) if keeps_cookies else aiohttp.DummyCookieJar()
            async with aiohttp.ClientSession(
                connector=connector, connector_owner=False, cookie_jar=jar
            ) as own:
                assert await play(own, url.rstrip("?&"), headers) == catalogue.media[form], (
                    form,
                    player,
                    entry,
                )
