"""Renders one screen of `edge top` for a terminal of a given size."""

import time
from dataclasses import dataclass
from typing import Any, NamedTuple

from rich.console import Group, RenderableType
from rich.text import Text

from edge.cli.numbers import format_count
from edge.cli.output import STYLES, plain_table
from edge.cli.shortages import shortage_line
from edge.cli.top_data import EVENTS_MAX, ClusterSummary, NodeRow, ServiceRow, TopSnapshot, sort_rows
from edge.cli.top_streams import stream_lines
from edge.cli.top_summary import NAME_WIDTH, summary_lines
from edge.net.text import printable

_KINDS = STYLES | {
    "joined": "green",
    "refuted": "green",
    "partition": "bold red",
    "island": "yellow",
    "healed": "bold green",
    "monsoon": "magenta",
    "shortage": "magenta",
    "conflict": "bold red",
    "quarantined": "bold red",
    "released": "green",
    "doubted": "yellow",
    "forged": "bold red",
    "flood": "bold red",
    "flood-over": "green",
}
_MODES = {"clear": "green", "watch": "yellow", "monsoon": "bold red", "recovering": "cyan"}
_BLOCKS = " ▏▎▍▌▋▊▉"
_HIGH = 0.7  # load from which the bar is yellow
_FULL = 0.9  # load from which it is red
_LOSSY = 0.05  # packet loss from which it is shown
_LOW_TRUST = 50  # reputation below which it is shown
_LATE_S = 3.0  # age from which a load report is highlighted
_ZONES_SHOWN = 4
_TITLE_MAX = 140  # columns, like the limits below
_NAME_MAX = 22
_NAME_LEAST = 8
_ZONE_MAX = 14
_HOT_MAX = 40
_HOT_LEAST = 16
_BAR = 8
_NARROW = 54  # width of all other columns, without the segment column
_WIDE = 67  # with the segment column
_EVENTS_LEAST = 3
_ROWS_LEAST = 3
_BODY_LEAST = _ROWS_LEAST + _EVENTS_LEAST + 3  # lines, with two empty ones and the column names


class TerminalSize(NamedTuple):
    """Terminal size in characters; without a height, everything is shown."""

    width: int
    height: int | None


@dataclass(frozen=True, slots=True)
class Outage:
    """The node does not answer."""

    url: str
    since: float  # last answer or first request, seconds since 1970
    reason: str


def render(
    snapshot: TopSnapshot, sort: str, size: TerminalSize, outage: Outage | None = None
) -> RenderableType:
    """Header, nodes sorted by `sort` and recent events; fits the terminal if it has at least 24 lines."""
    head = _header(snapshot, outage, sort, size.width, text_lines=2)
    if size.height is not None and len(head) + _BODY_LEAST > size.height:
        head = _header(snapshot, outage, sort, size.width, text_lines=1)
    head[2:2] = _stream_lines(snapshot, size, len(head))  # below the sum of the viewers
    rows = sort_rows(snapshot.rows, sort)
    row_count, event_count = _line_counts(size.height, len(head), len(rows), len(snapshot.events))
    shown = rows[:row_count]
    lines: list[RenderableType] = [*head, Text(), _node_table(shown, snapshot.rows, size.width)]
    if hidden := rows[row_count:]:
        lines.append(_hidden_line(hidden))
    if event_count > 0 and snapshot.events:
        lines += [Text(), *(_event_line(event) for event in snapshot.events[-event_count:])]
    return Group(*lines)


def _stream_lines(snapshot: TopSnapshot, size: TerminalSize, head: int) -> list[Text]:
    """Streams get up to a sixth of the screen, as far as the answers leave room."""
    free = None if size.height is None else min(size.height // 6, size.height - head - _BODY_LEAST)
    return [*map(_line, stream_lines(snapshot.viewers["by_stream"], size.width, free))]


def _line_counts(height: int | None, head: int, rows: int, events: int) -> tuple[int, int]:
    """How many nodes and how many events fit."""
    if height is None:
        return rows, EVENTS_MAX
    free = height - head - 2  # an empty line and the column names
    event_lines = min(events, max(_EVENTS_LEAST, free // 4)) + 1 if events else 0  # with an empty line
    row_lines = max(free - event_lines, _ROWS_LEAST)
    event_lines = min(event_lines, free - row_lines)
    if rows > row_lines:
        return row_lines - 1, event_lines - 1  # one line counts the hidden nodes
    return rows, free - rows - 1


def _header(
    snapshot: TopSnapshot, outage: Outage | None, sort: str, width: int, text_lines: int
) -> list[Text]:
    head = snapshot.head
    summary = map(_line, summary_lines(snapshot.viewers, width, text_lines))
    lines = [_title_line(head, sort, width), _viewers_line(head), *summary, _members_line(snapshot)]
    if snapshot.services:
        lines.append(_services_line(snapshot.services))
    if head.cut:
        lines.append(_line(Text(_describe_partition(head), "bold white on red")))
    if head.shortages:
        lines.append(_line(shortage_line(head.shortages)))
    elif head.mode != "clear":
        lines.append(_line(Text(f"{head.mode}, level {head.level}: {printable(head.reason)}", "magenta")))
    if text_lines > 1:  # there is room
        lines.append(_traffic_line(head))
    if head.bandwidth and text_lines > 1:
        lines.append(_line(Text("Bandwidth".ljust(NAME_WIDTH) + printable(head.bandwidth))))
    if outage:
        lines.append(_line(Text(_describe_outage(outage), "bold white on red")))
    return lines


def _title_line(head: ClusterSummary, sort: str, width: int) -> Text:
    left = Text.assemble(
        ("edge top ", "dim"), (printable(head.cluster), "bold"), f" as {printable(head.node)} sees it"
    )
    right = f"by {sort}   up {format_duration(head.uptime_s)}   {time.strftime('%H:%M:%S')}"
    return _line(left.append(right.rjust(max(len(right) + 2, min(width, _TITLE_MAX) - len(left))), "dim"))


def _members_line(snapshot: TopSnapshot) -> Text:
    head = snapshot.head
    count = sum(head.statuses.values())
    line = Text.assemble((str(count), "bold"), " node: " if count == 1 else " nodes: ")
    line.append_text(_status_counts(head.statuses))
    line.append("   mode ").append(f"{head.mode} {head.level}", _MODES.get(head.mode, ""))
    if not head.cut:
        line.append("   no partition", "dim")
    if snapshot.hot:
        line.append("   hottest ", "dim").append(printable(snapshot.hot[0]["path"]))
    return _line(line)


def _viewers_line(head: ClusterSummary) -> Text:
    line = Text("Viewers".ljust(NAME_WIDTH))
    line.append(format_count(head.streams), "bold").append(", ")
    line.append(f"{head.ratio:.0%}", _load_colour(head.ratio))
    return _line(line.append(f" of the {format_count(head.capacity)} who fit without a bitrate cap"))


def _traffic_line(head: ClusterSummary) -> Text:
    text = f"{head.mbps:.1f} Mb/s  {format_count(head.rps)} requests/s"
    hits = "" if head.hit_ratio is None else f"  hits {head.hit_ratio:.0%} here"
    return _line(Text("Traffic".ljust(NAME_WIDTH) + text + hits))


def _services_line(services: tuple[ServiceRow, ...]) -> Text:
    """The services with the most requests; a narrow terminal cuts the end."""
    line = Text.assemble(("services here: ", "dim"))
    for index, service in enumerate(services):
        line.append(", " if index else "").append(printable(service.name), "bold").append(
            f" {service.rps:g}/s"
        )
        if service.hit_ratio is not None:
            line.append(f" hits {service.hit_ratio:.0%}")
    return _line(line)


def _describe_partition(head: ClusterSummary) -> str:
    partition = head.cut or {}
    zones = [f"{printable(zone) or 'no zone'} {count}" for zone, count in partition["lost_zones"].items()]
    lost = ", ".join(zones[:_ZONES_SHOWN])
    if (rest := len(zones) - _ZONES_SHOWN) > 0:
        lost += f" and {rest} more {'zone' if rest == 1 else 'zones'}"
    state = "is still losing nodes"
    if partition["settled"]:
        state = "is the majority" if partition["majority"] else "is not the majority"
    reached = f"{len(partition['island'])} of {sum(head.statuses.values())} nodes"
    since = format_duration(partition["age_s"])
    return (
        f" Partition for {since}: this side, {reached}, {state}; lost: {lost}; {printable(partition['id'])} "
    )


def _describe_outage(outage: Outage) -> str:
    clock = time.localtime(outage.since)
    past = format_duration(max(0.0, time.time() - outage.since))
    since = f"since {time.strftime('%H:%M:%S', clock)}, {past}"
    return f" No answer from {outage.url} {since} ({printable(outage.reason)}); still trying "


def _node_table(shown: list[NodeRow], rows: tuple[NodeRow, ...], width: int) -> RenderableType:
    """One row per node. Narrow terminals get no segment and bandwidth columns, and shortened names."""
    zone_width = min(_ZONE_MAX, max([4, *(len(row.zone) for row in rows)]))
    name_width = min(_NAME_MAX, max([4, *(len(row.name) for row in rows)]))
    hot_width = min(_HOT_MAX, width - name_width - zone_width - _WIDE)
    show_segments, bar_width = (True, _BAR + 4) if hot_width >= _HOT_LEAST else (False, _BAR)
    name_width = (
        name_width if show_segments else max(_NAME_LEAST, min(name_width, width - zone_width - _NARROW))
    )
    table = plain_table()
    for title, min_width in (
        ("NAME", name_width),
        ("ZONE", zone_width),
        ("STATUS", 11),
        ("LOAD", bar_width + 5),
    ):
        table.add_column(title, no_wrap=True, width=min_width)
    for title, min_width in (("VIEWERS", 7), ("LVL", 3), ("AGE", 5), ("RTT", 8)):
        table.add_column(title, justify="right", no_wrap=True, width=min_width)
    if show_segments:
        table.add_column("MBIT/S", justify="right", no_wrap=True, width=7)
        table.add_column("TOP SEGMENT", no_wrap=True, width=hot_width)
    for row in shown:
        table.add_row(*_cells(row, bar_width)[: len(table.columns)], style=_row_style(row))
    return table


def _row_style(row: NodeRow) -> str:
    return "bold" if row.asked else "" if row.status == "alive" else "dim"


def _cells(row: NodeRow, bar_width: int) -> list[Text]:
    level = "–" if row.level is None else str(row.level)
    late = row.status == "alive" and (row.age_s or 0.0) > _LATE_S
    return [
        Text(printable(row.name)),
        Text(printable(row.zone) or "–"),
        _status_cell(row),
        _load_bar(row, bar_width),
        Text("–" if row.streams is None else str(row.streams)),
        Text(level, "magenta" if row.level else ""),
        Text("–" if row.age_s is None else _short_duration(row.age_s), "yellow" if late else ""),
        _latency_cell(row),
        Text("–" if row.mbps is None else f"{row.mbps:.1f}"),
        Text(printable(row.hot) or "–"),
    ]


def _status_cell(row: NodeRow) -> Text:
    """The status; for live nodes a low reputation or quarantine instead."""
    if row.cut or row.status != "alive":
        return Text("partitioned" if row.cut else row.status, STYLES[row.status])
    if row.shunned:
        return Text("quarantined", "bold red")
    return (
        Text(f"trust {row.trust}", "yellow")
        if row.trust < _LOW_TRUST
        else Text(row.status, STYLES[row.status])
    )


def _load_bar(row: NodeRow, width: int) -> Text:
    if row.ratio is None:
        return Text("–".rjust(width + 5))
    eighths = round(8 * width * min(1.0, row.ratio))
    drawn = ("█" * (eighths // 8) + _BLOCKS[eighths % 8].strip()).ljust(width, "·")
    return Text.assemble(
        (drawn, _load_colour(row.ratio)), f"{row.ratio:>5.0%}" if row.ratio < 10 else " >999"
    )


def _latency_cell(row: NodeRow) -> Text:
    """Round-trip time, or packet loss if it is high."""
    if row.asked:
        return Text("this", "dim")
    if row.rtt_ms is None:
        return Text("–")
    return Text(f"{row.loss:.0%} lost", "yellow") if row.loss > _LOSSY else Text(f"{row.rtt_ms:.1f} ms")


def _hidden_line(rows: list[NodeRow]) -> Text:
    """Number of hidden nodes by status."""
    counts = {status: sum(row.status == status for row in rows) for status in STYLES}
    return _line(Text.assemble((f"… {len(rows)} more: ", "dim")).append_text(_status_counts(counts)))


def _status_counts(counts: dict[str, int]) -> Text:
    parts = [Text(f"{count} {status}", STYLES[status]) for status, count in counts.items() if count]
    return Text(", ").join(parts)


def _event_line(event: dict[str, Any]) -> Text:
    when = time.strftime("%H:%M:%S", time.localtime(event["time"]))
    kind = Text(f"{printable(event['kind']):<12}", _KINDS.get(event["kind"], "cyan"))
    return _line(Text.assemble((f"{when} ", "dim"), kind, f" {printable(event['text'])}"))


def _load_colour(ratio: float) -> str:
    return "red" if ratio >= _FULL else "yellow" if ratio >= _HIGH else "green"


def _line(text: Text) -> Text:
    text.no_wrap = True
    text.overflow = "ellipsis"
    return text


def _short_duration(seconds: float) -> str:
    for unit, size in (("h", 3600), ("m", 60)):
        if seconds >= size:
            return f"{seconds / size:.0f}{unit}"
    return f"{seconds:.1f}s" if seconds < 10 else f"{seconds:.0f}s"


def format_duration(seconds: float) -> str:
    """A duration such as 12 s, 3 min 5 s or 2 h 4 min."""
    whole = round(seconds)
    if whole < 60:
        return f"{whole} s"
    if whole < 3600:
        return f"{whole // 60} min {whole % 60} s"
    return f"{whole // 3600} h {whole % 3600 // 60} min"
