"""Signed, capped and steered sessions go on behind HAProxy during an update from the last release, and its rollback."""

import itertools
import json
import re
from contextlib import ExitStack
from dataclasses import dataclass
from urllib.parse import urljoin, urlsplit

import dns.query
import pytest

from dns_server.queries import DOMAIN, query, texts
from edge.demo.reserved_ports import reserve_port, reserve_ports
from leaks.catalogue import steering_server
from loadtest.load.nodes.program import flags_of
from needs import needs
from programs import Process
from surface.orders import order
from surface.processes import ROOT, get, node, until, until_joined
from surface.sessions import SETTINGS, signed

pytestmark = [pytest.mark.integration, pytest.mark.nightly(but="nginx"), needs("haproxy", "nginx")]

ADDRESSES = {"a": "192.0.2.1", "b": "192.0.2.2"}  # only named in answers
HAPROXY = """defaults
 mode http
 timeout connect 30s
 timeout client 30s
 timeout server 30s
listen zone
 bind 127.0.0.1:{port}
 balance roundrobin
 server a 127.0.0.1:{a}
 server b 127.0.0.1:{b}
"""


def load(url):
    """The response after redirects, with its `url`."""
    for _ in range(3):
        parts = urlsplit(url)
        assert parts.hostname == "127.0.0.1", url
        answer = get(parts.port, parts._replace(scheme="", netloc="").geturl())
        if answer.status != 302:
            answer.url, answer.text = url, answer.body.decode()
            assert answer.status == 200, (url, answer.text)
            return answer
        url = urljoin(url, answer.headers["Location"])
    raise AssertionError(f"{url} is redirected again and again")


@dataclass
class Session:
    playlists: dict  # URLs by pathway
    steering: str

    @classmethod
    def begin(cls, url):
        main = load(url)
        assert "v720" not in main.text  # it is above the cap
        variants = re.findall(r"(?m)^#EXT-X-STREAM-INF:(.*)\n(.*)", main.text)
        named = ((re.search(r'PATHWAY-ID="(.*?)"', tag), urljoin(main.url, uri)) for tag, uri in variants)
        server = re.search(r'SERVER-URI="(.*?)"', main.text)
        return cls(
            {found[1] if found else ".": url for found, url in named},
            server and urljoin(main.url, steering_server(server[1])),
        )

    def play(self):
        """Follow steering, and load a playlist and a segment. Returns the cap that the playlist names."""
        pathway = "."
        if self.steering:
            manifest = json.loads(load(self.steering).text)
            self.steering = manifest["RELOAD-URI"]
            for clone in manifest["PATHWAY-CLONES"]:  # all hosts are the same, and the base has the port
                if clone["BASE-ID"] in self.playlists:
                    self.playlists.setdefault(clone["ID"], self.playlists[clone["BASE-ID"]])
            pathway = next(one for one in manifest["PATHWAY-PRIORITY"] if one in self.playlists)
        playlist = load(self.playlists[pathway])
        assert load(urljoin(playlist.url, playlist.text.split()[-1])).text.startswith("/paid/v240/7.m4s ")
        return playlist.headers.get("CMSD-Dynamic", "").partition("mb=")[2]


@pytest.mark.parametrize("backend", ["embedded", "nginx"])
def test_sessions_survive_the_rolling_update_and_its_rollback(
    backend, released, origin_url, tmp_path_factory
):
    folder, port = tmp_path_factory.mktemp("nodes"), reserve_port()
    zone, ports = f"http://127.0.0.1:{port}", {name: reserve_ports(6) for name in "ab"}
    (folder / "haproxy.cfg").write_text(HAPROXY.format(port=port, a=ports["a"][2], b=ports["b"][2]))
    settings = SETTINGS | {"cache__origin": origin_url, "steering__enabled": "true"}
    nodes, sessions = {}, []

    def start(name, code):
        own = settings | {"public__zone_advertise": zone, "dns__domain": DOMAIN, "dns__servers": "192.0.2.1"}
        own |= {"dns__zone_addresses": ADDRESSES[name], "dns__bind": f"127.0.0.1:{ports[name][5]}"}
        own |= {} if backend == "nginx" else {"cache__disk_path": folder / name}
        seeds = ",".join(f"127.0.0.1:{one[0]}" for one in ports.values())
        how = {"nginx_folder": folder / name} if backend == "nginx" else {}
        stacks[name].close()
        started = node(name, *flags_of(own), seeds=seeds, ports=ports[name][:5], code=code, **how)
        nodes[name] = stacks[name].enter_context(started)

    def begin_sessions_and_play_all():
        until_joined(*nodes.values())
        for server in (zone, *(f"http://127.0.0.1:{one.public}" for one in nodes.values())):
            until(lambda: b"v720" not in load(server + signed("/paid/ladder.m3u8", "alice")).body, "no cap")  # noqa: B023
        for server in (zone, zone, *(f"http://127.0.0.1:{one.public}" for one in nodes.values())):
            for entry in ("/v1/route", ""):
                sessions.append(
                    Session.begin(server + entry + signed("/paid/ladder.m3u8", f"viewer-{len(sessions)}"))
                )
        for session in sessions:
            until(
                lambda session=session: session.play() == session.play() == "800",
                f"{session} has lost its cap",
            )

    def addresses_in_dns():
        return set(texts(dns.query.udp(query(), "127.0.0.1", 30, ports["a"][5])))

    with ExitStack() as everything:
        stacks = {name: everything.enter_context(ExitStack()) for name in ports}
        everything.callback(
            Process("haproxy", folder, "haproxy", "-db", "-f", str(folder / "haproxy.cfg")).kill
        )
        for name in ports:
            start(name, released)
        until_joined(*nodes.values())
        order(nodes["a"], "monsoon", {"level": 1}, by=tuple(nodes.values()))
        begin_sessions_and_play_all()
        revoked = signed("/paid/v240/7.m4s", "unpaid")
        order(nodes["a"], "revocations", {"subscribers": ["unpaid"]}, by=tuple(nodes.values()))
        for code, name in itertools.product((ROOT, released), ports):
            start(name, code)
            assert get(nodes[name].public, revoked).status == 403
            begin_sessions_and_play_all()
            until(lambda: addresses_in_dns() == set(ADDRESSES.values()), "wrong answers")
    assert all(one.steering.startswith(zone) for one in sessions[-8:])
