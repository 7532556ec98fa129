"""What the origin gets from many viewers."""

import pytest

from wait import until

pytestmark = pytest.mark.nightly


def segments(paths):
    return [path for path in paths if path.endswith(".m4s")]


async def test_each_node_requests_each_segment_once(cluster, monkeypatch):
    monkeypatch.setattr("edge.demo.viewers.SESSION_MIN_S", 60)  # longer than the test
    await cluster.start_origin()
    names = ("pune", "delhi", "chennai")
    await cluster.start_nodes(*names)
    end_viewers = cluster.start_viewers(300)

    async def requests_by_cache():
        async with cluster.http.get(f"{cluster.origin_url}/_origin/requests") as response:
            counts = await response.json()
        return counts["caches"] if len(segments(counts["paths"])) >= 40 else None

    caches = await until(requests_by_cache, 20, every_s=0.1)
    assert set(caches) == set(names)
    for paths in caches.values():
        assert len(segments(paths)) > 20
        assert {paths[path] for path in segments(paths)} == {1}
    counts = await end_viewers()
    assert (counts.sessions, counts.failures) == (300, {})
    assert await cluster.metric("pune", "edge_requests_total") > 5 * sum(caches["pune"].values())
