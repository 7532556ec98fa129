"""report.html of a simulated match."""

from pathlib import Path
from typing import Any

from loadtest.load.report import page
from loadtest.load.report.page import OtherPlot
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.series_plots import Plot
from loadtest.simulations.report.bars import draw_fidelity, draw_levels, draw_node_loads
from loadtest.simulations.report.event_spread import draw_event_spread
from loadtest.simulations.report.series import SIM
from loadtest.simulations.report.summary import heading, key_figures, verdicts

SIM_PLOTS: tuple[Plot | OtherPlot, ...] = (
    *SIM[:2],
    OtherPlot(
        "peaks",
        "Load of each node",
        "All bars should stay below the line; a steep left end shows that some nodes had much more than others.",
        draw_node_loads,
    ),
    *SIM[2:],
    OtherPlot(
        "modes",
        "Degradation levels and faults",
        "A zone should leave level 0 only during a fault or above its capacity, and be back at 0 afterwards.",
        draw_levels,
    ),
    OtherPlot(
        "spreading",
        "Spread of an event",
        "Share of the reachable nodes that have an event, by the time since its creation. Single events scatter about "
        "the mean that theory predicts, and should be as steep.",
        draw_event_spread,
        "No packet simulation was part of this run. Run it without --short, or with --windows, to see some.",
    ),
    OtherPlot(
        "fidelity",
        "Method of simulation",
        "Simulations of single datagrams measure how old the loads are that nodes know; elsewhere the age is that of "
        "the benchmark.",
        draw_fidelity,
    ),
)


def create_page(report: dict[str, Any]) -> str:
    """The page of a simulated match or a load test; equal reports give equal pages."""
    run = ReportedRun(report)
    if run.kind == "drive":
        return page.create_page(report)
    title = str(report.get("title") or report.get("scenario", "A run"))
    return page.assemble(run, title, [heading(run), verdicts(run), key_figures(run)], SIM_PLOTS)


def write(report: dict[str, Any], folder: Path) -> Path:
    """Write the page into a folder; the path of the file."""
    return page.write_page(create_page(report), folder)
