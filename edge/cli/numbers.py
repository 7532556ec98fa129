"""Numbers as people write them on the command line."""

from collections.abc import Callable
from functools import partial

import click

from edge.config.quantities import read_number, unit_of

VIEWERS_MAX = 10**10
_DURATION_MAX_S = 10**9


def _whole_number(
    name: str, most: int, hint: str
) -> Callable[[click.Context, click.Parameter, str | None], int | None]:
    """A click callback for whole numbers up to `most`, with the units of a setting with this name."""

    def parse(ctx: click.Context, param: click.Parameter, value: str | None) -> int | None:
        if value is None:
            return None
        number = read_number(value, unit_of(name, whole=True), whole=True)
        if isinstance(number, tuple):
            first, second = number
            raise click.BadParameter(f"{value!r} has two meanings; write {first} or {second}", ctx, param)
        if not isinstance(number, int) or number > most:
            raise click.BadParameter(f"{value!r} {hint}", ctx, param)
        return number

    return parse


parse_viewers = _whole_number(
    "viewers", VIEWERS_MAX, "is not a number of viewers; use for example 25M, 1.1M or 800K"
)
parse_duration = _whole_number(
    "duration_s", _DURATION_MAX_S, "is not a duration; use for example 90s, 10m or 1h30m"
)
duration_option = partial(click.option, callback=parse_duration, metavar="TIME")  # gives whole seconds


def parse_share(ctx: click.Context, param: click.Parameter, value: str) -> float:
    """A click callback: a share from 0.7 or 70%."""
    share = read_number(value, unit_of("share", whole=False), whole=False)
    if not isinstance(share, int | float) or not 0 <= share <= 1:
        raise click.BadParameter(f"{value!r} is not a share; use for example 0.7 or 70%", ctx, param)
    return share


def parse_zone_shares(
    ctx: click.Context, param: click.Parameter, values: tuple[str, ...]
) -> dict[str, float]:
    """A click callback: shares of viewers by zone from mumbai=0.28 or mumbai=28%."""
    shares = {}
    for value in values:
        zone, _, text = value.partition("=")
        share = read_number(text, unit_of("share", whole=False), whole=False)
        if not zone.strip() or not isinstance(share, int | float) or not 0 < share <= 1:
            hint = "use a zone and its share of the viewers, for example mumbai=0.28 or mumbai=28%"
            raise click.BadParameter(f"{value!r} is not a share; {hint}", ctx, param)
        shares[zone.strip()] = share
    return shares


def format_count(count: float) -> str:
    """A short form of a number: 25M, 1.1M, 800K, 120."""
    for size, letter in ((1e6, "M"), (1e3, "K")):
        if abs(count) >= size:
            return f"{round(count / size, 1):g}{letter}"
    return f"{count:g}"
