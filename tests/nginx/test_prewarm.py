import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from needs import needs
from nginx.site import backend, total
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]


async def test_announced_object_is_in_nginx_before_the_first_viewer(site, running, origin):
    node = await site.start_node(running)
    node.schedule.announce({"path": PLAYLIST})
    await until(lambda: total(node, "nginx_warmed") == 1)
    await until(lambda: node.prewarm.counters.fetched == 2)
    answer = await site.get(SEGMENT)
    assert (answer.body, answer.headers["Cache-Status"].partition(";")[2].strip()[:3]) == (b"media", "hit")
    assert origin.counts[SEGMENT] == 1
    await until(lambda: node.traffic.requests_total == 1)
    assert backend(node).totals.reasons["nginx_served"]["HIT"] == 1
    await until(lambda: node.prewarm.counters.used == 1)
