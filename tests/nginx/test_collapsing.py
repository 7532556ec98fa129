"""The memory in which a worker keeps arriving bodies for further viewers. The main process is a mock."""

from types import SimpleNamespace

from edge.http.body import ArrivingBody
from edge.nginx.workers.collapsing import BODIES_MAX_BYTES, Collapser
from edge.nginx.workers.messages import Sharing
from edge.nginx.workers.replies import Reply

SIZE = BODIES_MAX_BYTES // 8


async def test_slow_recordings_leave_memory_for_live_segments():
    async def ask(viewer):
        sharing = Sharing(viewers_max=100, for_s=1, is_live=viewer.subject.startswith("/live/"))
        return Reply(b"HTTP/1.1 200 OK\r\n\r\n", ArrivingBody(SIZE, SIZE), sharing)

    async def is_shared(path):
        viewer = SimpleNamespace(subject=path, group=lambda _: path, is_for_object=True)
        first, second = await replies.get(viewer), await replies.get(viewer)
        return first.reply is second.reply

    replies = Collapser(ask, SimpleNamespace(current=lambda: 0))
    assert [await is_shared(f"/archive/{number}.ts") for number in range(10)] == [True] * 4 + [False] * 6
    assert [await is_shared(f"/live/{number}.ts") for number in range(5)] == [True] * 4 + [False]
