"""One measured figure of the benchmark, and how it is printed."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True, slots=True)
class Row:
    """One measured figure; without a target it is for information."""

    id: str
    figure: str
    value: float
    unit: str
    target: float | None = None
    lower_is_better: bool = True

    @property
    def holds(self) -> bool | None:
        """Whether the target is met; None without a target."""
        if self.target is None:
            return None
        return self.value <= self.target if self.lower_is_better else self.value >= self.target

    @property
    def operator(self) -> str:
        """How the value must compare with the target."""
        return "≤" if self.lower_is_better else "≥"


def rows_about(subject: str, id_: str, *figures: tuple[Any, ...]) -> Iterator[Row]:
    """Rows about the same subject; each figure has the end of its id, its text, and the other fields of `Row`."""
    for end, text, *fields in figures:
        yield Row(f"{id_}.{end}", f"{subject}: {text}", *fields)


def format_row(row: Row) -> str:
    """One row for a terminal."""
    verdict = {True: "holds", False: "MISSED", None: ""}[row.holds]
    target = "" if row.target is None else f"target {row.operator} {format_number(row.target)}"
    value = format_number(row.value)
    return f"{row.id:<30} {value:>9} {row.unit:<12} {target:<16} {verdict:<7} {row.figure}"


def format_number(value: float) -> str:
    """Three significant digits, or a whole number above a thousand."""
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.3g}"
