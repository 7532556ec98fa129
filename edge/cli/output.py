"""How commands print tables: as wide as the terminal, or as wide as needed if there is none."""

import time
from collections.abc import Sequence
from typing import Any

import click
import orjson
from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
from rich.table import Column, Table

from edge.net.text import printable

STYLES = {"alive": "green", "suspect": "yellow", "unreachable": "red", "left": "dim"}  # of a member's status
_FILE_WIDTH = 200  # columns, if the output is a file; every line fits, since names are bounded
_TEXT_WIDTH_MIN = 12  # columns that a wrapped text gets at least


def make_console() -> Console:
    """Standard output for rich. It prints strings as they are: `[fd00::1]` is no style, and `:100:` no emoji."""
    console = Console(highlight=False, markup=False, emoji=False)
    if not console.is_terminal:
        console.width = _FILE_WIDTH
    return console


class _Table(Table):
    """A table whose texts cannot control the terminal. Figures that do not fit are left out, the last first.

    `names` is the number of columns that stay.
    """

    names = 1

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        """Render only the columns that fit; names that are still too long continue in the next line.

        Without a terminal, all columns are rendered, because scripts read them.
        """
        if not console.is_terminal:
            return super().__rich_console__(console, options)
        widths = [self._needed_width(console, column) for column in self.columns]
        figures = [at for at, column in enumerate(self.columns) if column.no_wrap][self.names :]
        while sum(widths) > options.max_width and figures:
            del self.columns[figures[-1]], widths[figures.pop()]
        if sum(widths) > options.max_width:
            for column in self.columns:
                column.no_wrap = False
                column.overflow = "fold"
        return super().__rich_console__(console, options)

    def _needed_width(self, console: Console, column: Column) -> int:
        every, self.columns = self.columns, [column]
        width = console.measure(self, options=console.options.update_width(_FILE_WIDTH)).maximum
        self.columns = every
        return width if column.no_wrap else min(width, _TEXT_WIDTH_MIN)

    def add_row(self, *cells: RenderableType | None, **options: Any) -> None:
        """Add a row of cells."""
        super().add_row(*(printable(cell) if isinstance(cell, str) else cell for cell in cells), **options)


def plain_table(names: Sequence[str] = (), figures: Sequence[str] = (), texts: Sequence[str] = ()) -> Table:
    """A table without borders: columns of names, then of figures, then of texts, which may be wrapped.

    Put the most important figures first: a narrow terminal shows only those that fit.
    """
    table = _Table(box=None, header_style="bold", pad_edge=False, padding=(0, 1, 0, 0))
    table.names = len(names) or 1
    for title in names:
        table.add_column(title, no_wrap=True)
    for title in figures:
        table.add_column(title, justify="right", no_wrap=True)
    for title in texts:
        table.add_column(title, overflow="fold")
    return table


def print_json(data: Any) -> None:
    """Print indented JSON."""
    click.echo(orjson.dumps(data, option=orjson.OPT_INDENT_2))


def clock(at: float) -> str:
    """Local time of day, such as 19:30:00, of seconds since 1970."""
    return time.strftime("%H:%M:%S", time.localtime(at))


def date_and_clock(at: float) -> str:
    """Local date and time, such as 2026-11-21 19:30:00, of seconds since 1970."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at))
