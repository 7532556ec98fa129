"""A node at its peak, with an audience that the test sets."""

import asyncio

from wait import until

# For 10 viewers at the highest bitrate, and 88 at the lowest.
SETTINGS = {"admission__kbps": "32100", "monsoon__smoothing_s": "0.5"}


class MockAudience:
    """Stands for the viewers of a node, who play the highest rendition unless there is a cap."""

    def __init__(self, subject, monkeypatch):
        self.viewers = 0
        self.node = subject.node
        self.overload = subject.node.serving.overload
        served = self.node.traffic.served
        monkeypatch.setattr(self.node.traffic, "viewer_count", lambda _: self.viewers)
        monkeypatch.setattr(self.node.traffic, "served", lambda now: served(now)._replace(kbps=self.kbps))

    async def grow_to(self, viewers):
        self.viewers = viewers
        await until(
            lambda: (self.overload.judge.load.streams, self.overload.judge.load.capacity_max) == (viewers, 88)
        )
        await asyncio.sleep(1)  # earlier leases end

    @property
    def kbps(self):
        return self.viewers * (300 if self.overload.policy.cap_kbps else 3000)
