"""`python -m loadtest liars`: a table with the effect of each lie."""

from collections.abc import Sequence

import click
from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table

from loadtest.simulations.liars.forgeries import FORGERIES
from loadtest.simulations.liars.lies import HARMLESS, LIES, NODES, measure_lie

_ALL = LIES | FORGERIES


@click.command("liars")
@click.argument("lies", nargs=-1, type=click.Choice(sorted(_ALL)))
@click.option("--seeds", type=click.IntRange(1), default=5, show_default=True, help="Runs of each lie.")
@click.option(
    "--loss", type=click.FloatRange(0, 0.9), default=0.0, show_default=True, help="Share of datagrams."
)
def liars_command(lies: tuple[str, ...], seeds: int, loss: float) -> None:
    """Simulate LIES of one node in a cluster, and print the worst effect of all runs; default: all lies."""
    table = Table(
        "lie",
        "viewers shifted, %",
        "% of new viewers",
        "quarantined by all after",
        "trusted again after",
        "honest nodes quarantined",
        box=SIMPLE,
        title=f"one liar among {NODES} nodes, {seeds} runs each, loss {loss:.0%}",
    )
    for name in lies or _ALL:
        effects = [measure_lie(_ALL[name], seed, loss) for seed in range(1, seeds + 1)]
        harmless = name in HARMLESS
        table.add_row(
            name,
            f"{max(100 * one.shifted for one in effects):.1f}",
            f"{max(100 * one.shifted_new for one in effects):.1f}",
            "–" if harmless else _longest([one.quarantined_s for one in effects]),
            "–" if harmless else _longest([one.released_s for one in effects]),
            str(sum(len(one.wronged) for one in effects)),
        )
    Console(width=100).print(table)


def _longest(seconds: Sequence[float | None]) -> str:
    known = [one for one in seconds if one is not None]
    return f"{max(known):.1f} s" if len(known) == len(seconds) else "never"
