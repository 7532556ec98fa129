"""What nodes report about a partition: in their view while it lasts, and in their log when it begins and ends."""

from netns.hosts import HOSTS
from wait import until

DETECTED, ENDED = "partition", "healed"  # kinds of events


async def wait_for_event(cluster, kind):
    """Wait until every node has logged such an event; returns when the last one did, seconds since 1970."""

    def first_times():
        times = {}
        for event in cluster.events(HOSTS, HOSTS, (kind,)):
            if event.node == event.observer:
                times.setdefault(event.observer, event.at)
        return times if len(times) == len(HOSTS) else None

    return max((await until(first_times, every_s=0.2)).values())


async def wait_until_reported(cluster, side, lost):
    """Wait until all nodes of one side report who is on it, who is lost, and whether it is the majority."""

    async def partition(host):
        partition = (await cluster.get(host, "/v1/view"))["partition"]
        return partition and (partition["island"], partition["lost"], partition["majority"])

    names = [sorted(host.name for host in hosts) for hosts in (side, lost)]
    await cluster.wait_until_equal((*names, len(side) > len(lost)), partition, side)


async def wait_until_over(cluster):
    """Wait until no node reports a partition."""

    async def partition(host):
        return (await cluster.get(host, "/v1/view"))["partition"]

    await cluster.wait_until_equal(None, partition, HOSTS)
