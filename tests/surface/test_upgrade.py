"""Today's program works with files and nodes of the releases. 0.1.0 wrote the files in stored/."""

import io
import itertools
import json
import operator
import re
import shutil
import subprocess
import tarfile
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from edge.model import Address, Status
from surface import two_nodes
from surface.processes import COMMITS, RELEASES, ROOT, STORED, ask, node, until
from surface.static import read_scenario

pytestmark = pytest.mark.integration

NOWHERE = "http://127.0.0.1:1"  # an origin that never answers: what is served comes from the disk


@pytest.fixture(scope="module", params=RELEASES)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def files(release, tmp_path_factory):
    """A copy of the stored files; nodes write into theirs."""
    return shutil.copytree(STORED, tmp_path_factory.mktemp("node") / "stored", copy_function=shutil.copy)


@pytest.fixture(scope="module")
def today(release, files):
    """Today's node with the files of the release, and with every setting of it in a TOML file and in a variable."""
    lines, variables = [], {}
    for name, fact in json.loads(RELEASES[release].read_text("utf-8")).items():
        if name.startswith("setting.") and name.count(".") == 2 and "default" in fact:
            path = name.removeprefix("setting.")
            lines.append(f"{path} = {fact['default']}")
            variables[f"EDGE_{path.replace('.', '_')}".upper()] = re.sub(r'[][{}" ]', "", fact["default"])
    (files / "edge.toml").write_text("\n".join(lines), "utf-8")
    flags = f"""--config {files}/edge.toml --cache-origin {NOWHERE} --cache-disk-path {files}/disk
        --admin-tokens-file {files}/tokens --gossip-keys-file {files}/cluster.key
        --identity-file {files}/identity.pem --identity-signatures verify"""
    with node("stored", *flags.split(), variables=variables) as started:
        yield started


@pytest.fixture(scope="module")
def released(release, tmp_path_factory):
    """The program of the release, from the history of this repository."""
    archive = subprocess.run(
        ["git", "archive", COMMITS[release], "edge"], cwd=ROOT, capture_output=True, check=False
    )
    if archive.returncode:
        pytest.skip(f"needs the git history with {release}")
    folder = tmp_path_factory.mktemp("released")
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as packed:
        packed.extractall(folder, filter="data")
    return folder


def test_stored_objects_are_served_and_purged_ones_are_not(today):
    until(lambda: ask(today.public, "/vod/kept.mp4").status == 200, "the stored object is not served")
    kept, purged = ask(today.public, "/vod/kept.mp4"), ask(today.public, "/vod/purged.mp4")
    assert (kept.body, kept.headers["ETag"]) == (b"media of /vod/kept.mp4\n", '"1"')
    assert kept.headers["Cache-Status"].startswith('"stored"; hit')
    assert purged.status >= 500


def test_stored_keys_identity_and_tokens_are_used(today):
    assert [one["fingerprint"] for one in ask(today.admin, "/v1/keys").json["keys"]] == ["b22736576c758e93"]
    assert [one["key"] for one in ask(today.admin, "/v1/members").json["members"]] == ["96a3c4c21b9a54f1"]
    reader = "a-token-that-may-only-look"
    assert ask(today.admin, "/v1/members", token=reader).status == 200
    assert ask(today.admin, "/v1/purge", "POST", {"url": "/a"}, token=reader).status == 403
    assert ask(today.admin, "/v1/members", token="").status == 401


def test_a_released_node_and_todays_form_one_cluster(today, release, released, files):
    flags = ("--gossip-keys-file", str(files / "cluster.key"), "--admin-tokens-file", str(files / "tokens"))
    with node("released", *flags, seeds=today.gossip, code=released) as old:
        for one in (today, old):
            until(
                lambda at=one.admin: _alive(at) == ["released", "stored"], "the nodes do not find each other"
            )
            ask(one.admin, "/v1/events", "POST", {"key": f"by-{one.admin}"})
        for one in (today, old):
            until(lambda at=one.admin: _reached(at) == [2, 2], "an event did not reach both nodes")
        with node("third", *flags, seeds=today.gossip):
            until(lambda: "third" in _alive(old.admin), "the released node does not find the third one")
        until(lambda: "third" not in _alive(today.admin), "the third node does not leave")
        assert ask(today.admin, "/v1/members/third", "DELETE").status == 202
        assert _names(today.admin) == ["released", "stored"]
        time.sleep(3)  # 0.1.0 keeps the member, and must not bring it back
        assert ("third" in _names(old.admin)) is (release == "0.1.0")
        assert _names(today.admin) == ["released", "stored"]


class Versions(BaseHTTPRequestHandler):
    """An origin whose objects have the number of its requests as their body."""

    def do_GET(self):
        body = str(next(self.server.counter)).encode()
        self.send_response(200)
        self.send_header("Cache-Control", "max-age=3600")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def versions():
    with ThreadingHTTPServer(("127.0.0.1", 0), Versions) as server:
        server.counter = itertools.count()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_purges_go_both_ways_during_a_rolling_update(released, versions, tmp_path):
    paths = ("/by-new.mp4", "/by-old.mp4", "/" + 600 * "x" + ".mp4", "/while-away.mp4", "/kept.mp4")
    flags = ("--cache-origin", versions, "--cache-peer-fill", "false", "--cache-disk-path")

    def bodies(at):
        return [ask(at.public, path).body for path in paths]

    def purge(at, path, nodes):
        created = ask(at.admin, "/v1/purge", "POST", {"url": path}).json
        until(lambda: len(_event(at.admin, created["key"])["reached"]) == nodes, f"{path} is not confirmed")

    with node("first", *flags, str(tmp_path / "first")) as first:
        with node("second", *flags, str(tmp_path / "second"), seeds=first.gossip, code=released) as old:
            for one in (first, old):
                until(
                    lambda at=one.admin: _alive(at) == ["first", "second"], "the nodes do not find each other"
                )
            before = bodies(first), bodies(old)
            for at, path in zip((first, old, first), paths, strict=False):
                purge(at, path, 2)
            revoked = ask(first.admin, "/v1/revocations", "POST", {"subscribers": ["alice"]}).json
            assert "second" in revoked["missing"]
            after = bodies(first), bodies(old)
            for then, now in zip(before, after, strict=True):
                assert list(map(operator.ne, then, now)) == [True, True, True, False, False]
        purge(first, "/while-away.mp4", 1)
        with node("second", *flags, str(tmp_path / "second"), seeds=first.gossip) as updated:
            assert list(map(operator.ne, after[1], bodies(updated))) == [False, False, False, True, False]
            until(lambda: ask(updated.admin, "/v1/revocations").json["count"] == 1, "the revocation is lost")


def test_released_node_can_be_the_shield(released, versions):
    """It knows no shield, but asks only the origin for a node of another zone."""
    flags = ("--cache-origin", versions, "--node-zone")
    with (
        node("old", *flags, "west", code=released) as old,
        node("new", *flags, "north", "--cache-shield-zone", "west", seeds=old.gossip) as new,
    ):
        paths = (f"/{number}.mp4" for number in itertools.count())

        def share_a_fill():
            path = next(paths)
            return ask(new.public, path).body == ask(old.public, path).body

        until(share_a_fill, "the shield is not used")


def test_recorded_datagrams_of_a_released_node_are_understood():
    """`two_nodes` of the release sent them from the first node to the second."""
    second, first = two_nodes.build("second", 7710), Address("127.0.0.1", 7700)
    second.set_seeds([first], 0.0)
    for now, data in json.loads((STORED / "datagrams.json").read_text("utf-8")):
        second.receive_datagram(bytes.fromhex(data), first, now)
    assert second.status_of("first") is Status.ALIVE
    assert second.load_of("first").streams == 120
    assert second.view().hot() == (("/live/v240/7.m4s", 12.5, 1),)
    assert second.next_durable().key == "deploy"


@pytest.mark.parametrize("path", sorted((STORED / "scenarios").iterdir()), ids=lambda path: path.stem)
def test_released_scenario_is_read_and_still_shipped(path):
    assert read_scenario(str(path)).name == path.stem
    assert read_scenario(path.stem).name == path.stem


def _names(port):
    return [one["name"] for one in ask(port, "/v1/members").json["members"]]


def _alive(port):
    members = ask(port, "/v1/members").json["members"]
    return [one["name"] for one in members if one["status"] == "alive" and one["load"]]


def _reached(port):
    return [len(one["reached"]) for one in ask(port, "/v1/events").json["events"] if one["kind"] == "user"]


def _event(port, key):
    return next(one for one in ask(port, "/v1/events").json["events"] if one["key"] == key)
