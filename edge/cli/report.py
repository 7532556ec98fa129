"""`edge report`: who watched what during an event or a span of time, and what happened."""

import time
from contextlib import suppress
from datetime import datetime, timedelta
from datetime import time as time_of_day
from urllib.parse import urlencode

import click
import msgspec
from rich.text import Text

from edge.cli.client import node_options, request
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.config.quantities import read_number, unit_of
from edge.model import ConfigError
from edge.net.key_files import write_output
from edge.net.text import printable
from edge.report import sections
from edge.report.page import create_page
from edge.report.schema import PATH, TIMEOUT_S, Report


def _parse_time(value: str, option: str, now_s: float) -> float:
    """Seconds since 1970 from a date, from a duration before now, or from the last time that a clock showed this.

    Raises:
        ConfigError: it is none of these.
    """
    with suppress(ValueError, OverflowError):
        if "-" in value[1:]:
            return datetime.fromisoformat(value).timestamp()
        if ":" in value:
            today = datetime.fromtimestamp(now_s).astimezone()
            at = datetime.combine(
                today, time_of_day.fromisoformat(value if value.index(":") > 1 else f"0{value}")
            )
            return (at - timedelta(days=at.timestamp() > now_s)).timestamp()
        ago_s = read_number(value.removeprefix("-"), unit_of("duration_s", whole=True), whole=True)
        if isinstance(ago_s, int) and ago_s < now_s / 2:  # more would be a Unix time
            return now_s - ago_s
    raise ConfigError(option, f"{value!r} is not a time", "use for example 90m, 19:30 or 2026-11-21T19:30")


@click.command(
    epilog=examples(
        "edge report final --html final.html",
        "edge report --since 3h",
        "edge report --since 19:30 --until 23:00 -o json",
    )
)
@click.argument("event", default="")
@click.option(
    "--since",
    metavar="TIME",
    help="Start: 90m (ago), 19:30 or 2026-11-21T19:30 [default: the event's, or an hour before the end].",
)
@click.option("--until", metavar="TIME", help="End, in the same forms [default: the event's, or now].")
@click.option(
    "--html",
    "page",
    type=click.Path(dir_okay=False),
    help="Also write a page with plots to this file.",
)
@node_options
def report(
    event: str, since: str | None, until: str | None, page: str | None, admin: str, output: str
) -> None:
    """Show who watched which stream, and what happened.

    EVENT is a name from `edge schedule`; the event may be over. Nodes keep their figures for a week.
    """
    query = urlencode({"event": printable(event), **parse_times(since, until, time.time())})
    try:
        data = request(admin, f"{PATH}?{query}", timeout_s=TIMEOUT_S)
        found = msgspec.convert(data, Report)
    except msgspec.ValidationError:
        raise ConfigError("--admin", f"{admin} gave no report", "use the admin port of a node") from None
    if page:
        write_output(page, create_page(found), "--html")
    if output == "json":
        print_json(data)
    else:
        _print_report(found)


def parse_times(since: str | None, until: str | None, now_s: float) -> dict[str, float]:
    """Those of the two options that are given, as seconds since 1970."""
    given = {"since": since, "until": until}
    times = {name: _parse_time(value, f"--{name}", now_s) for name, value in given.items() if value}
    is_time_of_day = until and ":" in until and "-" not in until
    if until and since and is_time_of_day:  # the first such time after the start, which may be still to come
        times["until"] = _parse_time(until, "--until", min(now_s, max(0, times["since"])) + 86_400)
    return times


def _print_report(found: Report) -> None:
    console = make_console()

    def say(text: str, style: str = "") -> None:
        console.print(Text(printable(text), style))

    say(sections.title(found), "bold")
    say(sections.extent(found))
    for text in sections.missing(found):
        say(text, "yellow")
    findings = plain_table(("",), ("",), ("",))
    findings.show_header = False
    for name, value, detail in sections.findings(found):
        findings.add_row(name, value, f"({detail})" if detail else "")
    console.print("", findings)
    for section in sections.tables(found):
        head = [title.upper() for title in section.head]
        table = plain_table(head[:1], head[1:])
        table.columns[0].no_wrap = False  # a long name must not push the figures out
        table.columns[0].overflow = "fold"
        for row in section.rows:
            table.add_row(*row)
        console.print("", table)
        if section.remark:
            say(section.remark, "dim")
    timeline = plain_table(("TIME",), texts=("WHAT HAPPENED",))
    for entry in found.timeline:
        what = Text(printable(sections.describe(entry)), "red" if entry.is_fault else "")
        timeline.add_row(sections.clock(found, entry.at_s), what)
    console.print()
    console.print(timeline if found.timeline else sections.NOTHING_HAPPENED)
    for note in found.notes:
        console.print()
        say(note, "dim")
