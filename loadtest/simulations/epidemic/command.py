"""`python -m loadtest epidemic`: how one event spreads in each gossip mode, simulated and in theory."""

from collections.abc import Sequence
from pathlib import Path

import click
from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table

from edge.model import ConfigError
from loadtest.simulations.epidemic.comparison import Comparison, compare
from loadtest.simulations.epidemic.simulation import MODES, Setting

FORMATS = (".png", ".svg")
_NOTES = """\
Milliseconds until 50%, 95% and all nodes have the event, means over the runs; theory is the SIR model with the delays
of the network. Datagrams are per node: those that carry the event, and all until the last arrival. Anti-entropy,
which reaches the nodes that gossip missed, is off."""


def _table(compared: Sequence[Comparison]) -> Table:
    first = compared[0]
    title = (
        f"One durable event, N={first.setting.nodes}, loss {first.setting.loss:.0%}, {len(first.runs)} runs"
    )
    table = Table(box=SIMPLE, title=title)
    table.add_column("mode")
    for name in ("50/95/100%", "theory 50/95%", "with the event", "all datagrams"):
        table.add_column(name, justify="right")
    for setting, _, mean, theory in compared:
        table.add_row(
            setting.mode,
            _milliseconds([mean.time_s(share, setting.nodes) for share in (0.5, 0.95, 1.0)]),
            _milliseconds([theory.time_s(share) for share in (0.5, 0.95)]),
            f"{mean.event_datagrams:.1f}",
            f"{mean.datagrams:.1f}",
        )
    return table


def _milliseconds(seconds: Sequence[float | None]) -> str:
    return "/".join("never" if one is None else f"{one * 1000:.0f}" for one in seconds)


@click.command("epidemic")
@click.option("--nodes", type=click.IntRange(10, 5000), default=300, show_default=True)
@click.option(
    "--seed", type=int, default=1, show_default=True, help="Of the first run; the others follow it."
)
@click.option("--runs", type=click.IntRange(1, 100), default=5, show_default=True)
@click.option(
    "--loss", type=click.FloatRange(0, 0.5), default=0.0, show_default=True, help="Share of datagrams."
)
@click.option("--out", type=click.Path(path_type=Path), default=Path("docs/epidemic.svg"), show_default=True)
def epidemic_command(nodes: int, seed: int, runs: int, loss: float, out: Path) -> None:
    """Simulate how one event spreads by push, pull, push-pull and eager forwarding, and plot it beside theory."""
    from loadtest.simulations.epidemic import plot  # noqa: PLC0415  (matplotlib is slow to import, and only this needs it)

    if out.suffix not in FORMATS:
        raise ConfigError("--out", f"cannot draw {out}", f"use a name that ends with {' or '.join(FORMATS)}")
    compared = [compare(Setting(mode, nodes, loss), seed, runs) for mode in MODES]
    plot.write(compared, out)
    console = Console()
    console.print(_table(compared))
    console.print(_NOTES, highlight=False)
    console.print(f"The plot is in {out}.", highlight=False)
