"""Today's program works with the files at the top of stored/, and with nodes of the last release."""

import itertools
import json
import operator
import re
import shutil

import pytest

from surface.changes import REMOVED_SETTINGS
from surface.orders import order
from surface.processes import NOWHERE, alive, ask, get, node, run, until, until_joined
from surface.releases import RECORD, STORED

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    """A copy of the stored files; nodes write into theirs."""
    return shutil.copytree(STORED, tmp_path_factory.mktemp("node") / "stored", copy_function=shutil.copy)


@pytest.fixture(scope="module")
def today(files):
    """Today's node with the stored files, and each default of the last release in a TOML file and in a variable."""
    lines, variables = [], {}
    for name, fact in json.loads(RECORD.read_text("utf-8")).items():
        path = name.removeprefix("setting.")
        if path in REMOVED_SETTINGS:  # as the changelog says
            continue
        if name.startswith("setting.") and name.count(".") == 2 and "default" in fact:
            lines.append(f"{path} = {fact['default']}")
            variables[f"EDGE_{path.replace('.', '_')}".upper()] = re.sub(r'[][{}" ]', "", fact["default"])
    (files / "edge.toml").write_text("\n".join(lines), "utf-8")
    flags = f"""--config {files}/edge.toml --cache-origin {NOWHERE} --cache-disk-path {files}/disk
        --admin-tokens-file {files}/tokens --gossip-keys-file {files}/cluster.key
        --identity-file {files}/identity.pem --identity-signatures verify"""
    with node("stored", *flags.split(), variables=variables) as started:
        yield started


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


@pytest.mark.nightly
def test_a_released_node_and_todays_form_one_cluster(today, released, files):
    flags = ("--gossip-keys-file", str(files / "cluster.key"), "--admin-tokens-file", str(files / "tokens"))
    with node("released", *flags, seeds=today.gossip, code=released) as old:
        until_joined(today, old)
        for one in (today, old):
            ask(one.admin, "/v1/events", "POST", {"key": f"by-{one.admin}"})
        for one in (today, old):
            until(lambda at=one.admin: _reached(at) == [2, 2], "an event did not reach both nodes")
        with node("third", *flags, seeds=today.gossip):
            until(lambda: "third" in alive(old), "the released node does not find the third one")
        until(lambda: "third" not in alive(today), "the third node does not leave")
        assert ask(today.admin, "/v1/members/third", "DELETE").status == 202
        assert _names(today.admin) == ["released", "stored"]
        until(lambda: "third" not in _names(old.admin), "the released node keeps the member")
        assert _names(today.admin) == ["released", "stored"]


@pytest.mark.parametrize("command", [("top", "--once"), ("schedule", "status")])
def test_todays_commands_work_with_a_released_node(released, origin_url, command):
    with node("released", "--cache-origin", origin_url, code=released) as old:
        done = run(*command, "--admin", f"http://127.0.0.1:{old.admin}")
    assert (done.returncode, done.stderr) == (0, "")


def test_a_released_node_and_todays_prefetch_what_is_popular_at_the_other(released, origin_url):
    def is_prefetched(path, busy, cold):
        for client in (1, 2, 3):  # fewer make nothing popular
            get(busy.public, path, f"127.0.0.{client}")
        trends = ask(cold.admin, "/v1/prewarm").json["trending"]
        return any(trend["path"] == path and trend["held"] for trend in trends)

    flags = ("--cache-origin", origin_url, "--prewarm-rate-min", "0.1", "--node-zone")
    with (
        node("new", *flags, "west") as new,
        node("released", *flags, "north", seeds=new.gossip, code=released) as old,
    ):
        until(lambda: is_prefetched("/new/1.m4s", new, old), "the released node does not prefetch")
        until(lambda: is_prefetched("/old/1.m4s", old, new), "today's node does not prefetch")


@pytest.mark.nightly
def test_purges_go_both_ways_during_a_rolling_update(released, origin_url, tmp_path):
    paths = ("/by-new.mp4", "/by-old.mp4", "/" + 600 * "x" + ".mp4", "/while-away.mp4", "/kept.mp4")
    flags = ("--cache-origin", origin_url, "--cache-peer-fill", "false", "--cache-disk-path")

    def bodies(at):
        return [ask(at.public, path).body for path in paths]

    with node("first", *flags, str(tmp_path / "first")) as first:
        with node("second", *flags, str(tmp_path / "second"), seeds=first.gossip, code=released) as old:
            until_joined(first, old)
            before = bodies(first), bodies(old)
            for at, path in zip((first, old, first), paths, strict=False):
                order(at, "purge", {"url": path}, by=(first, old))
            order(first, "revocations", {"subscribers": ["alice"]}, by=(first, old))
            after = bodies(first), bodies(old)
            for then, now in zip(before, after, strict=True):
                assert list(map(operator.ne, then, now, strict=False)) == [True, True, True, False, False]
        order(first, "purge", {"url": "/while-away.mp4"}, by=(first,))
        with node("second", *flags, str(tmp_path / "second"), seeds=first.gossip) as updated:
            assert list(map(operator.ne, after[1], bodies(updated), strict=False)) == [
                False,
                False,
                False,
                True,
                False,
            ]
            until(lambda: ask(updated.admin, "/v1/revocations").json["count"] == 1, "the revocation is lost")


@pytest.mark.nightly
def test_released_node_can_be_the_shield(released, origin_url):
    flags, shield = ("--cache-origin", origin_url, "--node-zone"), ("--cache-shield-zone", "west")
    with (
        node("old", *flags, "west", *shield, code=released) as old,
        node("new", *flags, "north", *shield, seeds=old.gossip) as new,
    ):
        _until_fills_are_shared(new, old)


@pytest.mark.nightly
def test_todays_node_can_be_the_shield_of_a_released_one(released, origin_url):
    flags = ("--cache-origin", origin_url, "--cache-shield-zone", "west", "--node-zone")
    with (
        node("new", *flags, "west") as new,
        node("old", *flags, "north", seeds=new.gossip, code=released) as old,
    ):
        _until_fills_are_shared(old, new)


def _until_fills_are_shared(one, shield):
    paths = (f"/{number}.mp4" for number in itertools.count())

    def share_a_fill():
        path = next(paths)
        filled, stored = ask(one.public, path), ask(shield.public, path)
        # The shield has it before it is asked; otherwise it could have fetched it from the other node.
        return filled.body == stored.body and "; hit" in stored.headers["Cache-Status"]

    until(share_a_fill, "the shield is not used")


def _names(port):
    return [one["name"] for one in ask(port, "/v1/members").json["members"]]


def _reached(port):
    return [len(one["reached"]) for one in ask(port, "/v1/events").json["events"] if one["kind"] == "user"]
