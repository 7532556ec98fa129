"""Reports in a cluster with a node of the last release."""

import time
from contextlib import ExitStack

import pytest

from surface.processes import ask, get, node, until_joined
from wait import PATIENCE_S

pytestmark = pytest.mark.integration


def sent_bytes(one):
    return ask(one.admin, "/v1/report").json["total"]["sent_bytes"]


def test_both_versions_count_each_byte_once_also_after_a_rollback(released, origin_url, tmp_path):
    def start(name, **options):
        return node(name, "--cache-origin", origin_url, "--node-state-path", tmp_path / name, **options)

    with ExitStack() as stack:
        old = stack.enter_context(start("old", code=released))
        keeper = stack.enter_context(start("keeper", seeds=old.gossip))
        with start("changed", seeds=old.gossip) as changed:
            until_joined(old, keeper, changed)
            size_bytes = sum(
                len(get(one.public, "/free/v240/playlist.m3u8").body) for one in (old, keeper, changed)
            )
            time.sleep(1)
            assert [sent_bytes(one) for one in (old, keeper, changed)] == 3 * [size_bytes]
            changed.process.terminate()
            assert changed.process.wait(PATIENCE_S) == 0
        assert sent_bytes(keeper) == size_bytes
        changed = stack.enter_context(start("changed", seeds=old.gossip, code=released))
        until_joined(old, keeper, changed)
        assert [sent_bytes(one) for one in (old, keeper, changed)] == 3 * [size_bytes]
