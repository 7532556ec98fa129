"""Which changes of its load a node sends to the cluster."""

import time

from wait import until


async def test_rates_alone_are_sent_once_a_second_and_a_new_viewer_at_once(running):
    node = await running.start("pune")
    traffic, publisher = node.serving.traffic, node._publisher

    def published():
        publisher.publish()
        return node.gossip.view().me.load.value

    traffic.add_viewer("first", "203.0.113.1", time.monotonic())
    before = published()
    traffic.add_bytes(1_000_000, time.monotonic())
    assert published() == before
    assert node.serving.overload.judge.load.kbps > before.kbps

    traffic.add_viewer("second", "198.51.100.1", time.monotonic())
    after = published()
    assert (after.streams, after.kbps > before.kbps) == (2, True)

    traffic.add_bytes(9_000_000, time.monotonic())
    await until(lambda: published().kbps > after.kbps, 2)
