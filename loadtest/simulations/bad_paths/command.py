"""`python -m loadtest reroutes`: parts of the final with bad paths, with and without reroutes."""

import click
from rich.console import Console
from rich.table import Table

from loadtest.simulations.bad_paths.failures import PARTS
from loadtest.simulations.bad_paths.run import Figures, play


@click.command("reroutes")
@click.argument("parts", nargs=-1, type=click.Choice(list(PARTS)))
@click.option("--seed", type=click.IntRange(0), default=1, show_default=True)
def reroutes_command(parts: tuple[str, ...], seed: int) -> None:
    """Simulate parts of the final in which providers' paths are bad. Default: all parts."""
    console = Console()
    for part in parts or PARTS:
        figures = play(PARTS[part], seed)
        console.print(_comparison(part, figures, play(PARTS[part], seed, has_reroutes=False)))
        console.print(_places(figures), "")


def _comparison(part: str, *runs: Figures) -> Table:
    table = Table(part, "with reroutes", "without", box=None)
    for zone in runs[0].highest_loads:
        table.add_row(f"highest load of {zone}", *(f"{run.highest_loads[zone]:.0%}" for run in runs))
    table.add_row("displaced viewers", *(f"{run.displaced:,}" for run in runs))
    table.add_row("stalled minutes", *(f"{run.stalled_s / 60:,.0f}" for run in runs))
    table.add_row("most moves in a session", *(str(run.most_moves) for run in runs))
    return table


def _places(figures: Figures) -> Table:
    table = Table("place", "moved", "steps", "reversals", "back after", box=None)
    for place, back_s in figures.back_s.items():
        table.add_row(
            " ".join(place),
            f"{figures.moved_share(place):.0%}",
            str(sum(step.place == place for step in figures.steps)),
            str(figures.reversals(place)),
            f"{back_s:.0f} s",
        )
    return table
