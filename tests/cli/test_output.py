"""Tables in terminals of different widths."""

import io

import pytest
from rich.console import Console

from edge.cli.output import plain_table
from edge.model import GossipEvent
from programs import run_edge


def printed(width, *, terminal=True):
    table = plain_table(("NAME", "STATUS"), ("LOAD", "RTT"), ("REASON",))
    table.add_row("bangalore-edge-cache-02", "unreachable", "71%", "12.3 ms", "no answer to its health check")
    out = io.StringIO()
    Console(file=out, force_terminal=terminal, color_system=None, width=width).print(table)
    return [" ".join(line.split()) for line in out.getvalue().splitlines()]


@pytest.mark.parametrize(
    ("width", "titles", "first_row"),
    [
        (100, "NAME STATUS LOAD RTT REASON", "71% 12.3 ms no answer to its health check"),
        (55, "NAME STATUS LOAD REASON", "71% no answer to"),
        (50, "NAME STATUS REASON", "no answer to"),
    ],
)
def test_narrow_terminal_shows_fewer_figures_and_whole_names(width, titles, first_row):
    lines = printed(width)
    assert lines[:2] == [titles, f"bangalore-edge-cache-02 unreachable {first_row}"]


def test_very_narrow_terminal_wraps_names():
    lines = printed(30)
    assert "".join(line.split()[0] for line in lines[1:4]).startswith("bangalore-edge-cache")
    assert "…" not in "".join(lines)


def test_scripts_get_all_columns():
    assert printed(60, terminal=False)[0].startswith("NAME STATUS LOAD RTT")


@pytest.mark.parametrize("command", ["view", "events"])
async def test_text_is_printed_as_it_is(running, command):
    text = "http://[2001:db8:100::9] http://[fd00::1] [/live]"
    pune = await running.start("pune")
    pune._on_event(GossipEvent("origin", "pune", f"{text} \x1b[2J", 0))
    result = await run_edge(command, f"--admin={pune.member.admin}")
    assert f"{text} \ufffd[2J" in result.output
