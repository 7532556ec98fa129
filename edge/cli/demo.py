"""`edge demo`: a whole cluster on one machine."""

import asyncio
import gc

import click

from edge.cli.examples import examples
from edge.cli.service import run_service
from edge.demo.audience import run_viewers
from edge.demo.supervisor import DemoSettings, run_demo
from edge.demo.viewers import ViewerSettings
from edge.player.viewer import GC_THRESHOLDS

_VIEWERS_STOP_S = 3.0


@click.command(epilog=examples("edge demo", "edge demo --viewers 1000 --open"))
@click.option(
    "--viewers",
    type=click.IntRange(0, 5000),
    default=300,
    show_default=True,
    help="Number of simulated viewers.",
)
@click.option("--seed", type=int, default=1, show_default=True, help="Random seed of the viewers.")
@click.option(
    "--arrive-s",
    type=click.FloatRange(0, 3600),
    default=15.0,
    show_default=True,
    help="Seconds until all viewers have arrived.",
)
@click.option("--open", "browser", is_flag=True, help="Open the live page in a browser.")
def demo(viewers: int, seed: int, arrive_s: float, browser: bool) -> None:
    """Run a whole cluster on this machine, until Ctrl-C. It has eight cities, origins, viewers and the live page."""
    settings = DemoSettings(viewers=viewers, seed=seed, arrive_s=arrive_s, browser=browser)

    async def work(stop: asyncio.Event) -> int:
        return await run_demo(settings, stop, click.echo)

    raise SystemExit(run_service(work))


@click.command(hidden=True)
@click.option(
    "--node",
    "nodes",
    multiple=True,
    required=True,
    metavar="ZONE=URL",
    help="A zone and a node's public URL.",
)
@click.option("--share", "shares", multiple=True, metavar="ZONE=SHARE", help="A zone's share of the viewers.")
@click.option("--viewers", type=click.IntRange(0, 100_000), default=300)
@click.option("--seed", type=int, default=1)
@click.option("--arrive-s", type=click.FloatRange(0, 3600), default=15.0)
@click.option(
    "--match-url", default="", metavar="URL", help="Says how many of the viewers watch at the moment."
)
@click.option(
    "--faults-url", default="", metavar="URL", help="Says which providers of the demo have a fault."
)
@click.option("--exit-with-parent", is_flag=True)
def demo_viewers(
    nodes: tuple[str, ...],
    shares: tuple[str, ...],
    viewers: int,
    seed: int,
    arrive_s: float,
    match_url: str,
    faults_url: str,
    exit_with_parent: bool,
) -> None:
    """Simulated viewers that really fetch playlists and segments; prints counts as JSON lines."""
    settings = ViewerSettings(
        nodes=tuple((zone, url) for zone, _, url in (node.partition("=") for node in nodes)),
        viewers=viewers,
        seed=seed,
        arrive_s=arrive_s,
        shares={zone: float(share) for zone, _, share in (text.partition("=") for text in shares)},
        match_url=match_url,
        faults_url=faults_url,
    )

    async def work(stop: asyncio.Event) -> None:
        await run_viewers(settings, stop, click.echo)

    gc.set_threshold(*GC_THRESHOLDS)
    run_service(work, exit_with_parent=exit_with_parent, orphan_max_s=_VIEWERS_STOP_S)
