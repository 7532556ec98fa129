"""Several nodes in one zone, which fill from each other."""

from contextlib import AsyncExitStack, asynccontextmanager

from conformance.conftest import started
from nginx.site import Site, nodes_for_viewers
from wait import until


@asynccontextmanager
async def started_zone(
    backend, running, http, folder, hosts, public_urls=(), zones=(), proxies=(), **settings
):
    """Start a node for each of `hosts`, by which viewers and other nodes know it. `settings` name the origin.

    `public_urls` are those of `proxies`, one for each node. With `zones`, each node has its own.
    """
    async with AsyncExitStack() as stack:
        subjects = []
        for number, host in enumerate(hosts):
            own = {
                **settings,
                "node__name": f"node-{number}",
                "node__zone": zones[number] if zones else "west",
            }
            site = Site(folder / own["node__name"], settings["cache__origin"], http, **own)
            site.url = site.url.replace("127.0.0.1", host)
            own |= {
                "public__bind": site.settings["public__bind"],
                "public__advertise": public_urls[number] if public_urls else site.url,
            }
            site.settings |= own
            if proxies:
                proxies[number].node_url = f"http://{own['public__bind']}"
            subjects.append(
                await stack.enter_async_context(started(backend, site, running, http, by_script=True, **own))
            )
        for subject in subjects:
            await until(subject.has_services)
        await until(lambda: all(nodes_for_viewers(one.node) == len(hosts) for one in subjects))
        yield subjects


async def force_level(subjects, level):
    """Put all nodes at a degradation level."""
    subjects[0].node.monsoon.order_override({"scope": "zone", "name": "west", "level": level})
    await until(lambda: all(one.node.monsoon.level == level for one in subjects))
