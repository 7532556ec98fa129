"""The README's gains and limits, as sentences with figures from the tables of the comparison."""

from collections.abc import Sequence

from loadtest.checks.comparison.figures import ALL_AFFECTED, Result, add_seeds
from loadtest.checks.comparison.systems import EDGE, OVERFLOW, TUNED

_Results = dict[tuple[str, str], Result]  # by scenario and system


def format_headlines(section: str, results: Sequence[Result]) -> str:
    """The list for one table of the page. Its words do not say who has won, so they hold for any result."""
    added = {(one.scenario, one.system): one for one in add_seeds(results)}
    lines = {"peaks": _peaks, "bad paths": _bad_paths, "results": _faults}[section](added)
    return "".join(f"- {line}\n" for line in lines)


def _peaks(results: _Results) -> list[str]:
    edge, nginx, by_hand = (results["peak-5x", one.name].peak for one in (EDGE, TUNED, OVERFLOW))
    full_edge, full_nginx = _pair(results, "peak-beyond")
    assert edge and nginx and by_hand and full_edge.peak  # noqa: PT018  (each of these runs has a peak)
    return [
        f"{_title('One city wants five times its bandwidth', *_pair(results, 'peak-5x'))} "
        f"Its viewers get {edge.crowd_kbps:,.0f} kbit/s, against {nginx.crowd_kbps:,.0f}. "
        f"Those of other cities get {edge.elsewhere_kbps:,.0f}, against {nginx.elsewhere_kbps:,.0f}. "
        f"HAProxy with a limit set by hand gives the crowd {by_hand.crowd_kbps:,.0f}.",
        f"{_title('More come than fit at the lowest bitrate', full_edge, full_nginx)} "
        f"Those who get in stall for {full_edge.everyone.interrupted_share:.2%} of the time, "
        f"against {full_nginx.everyone.interrupted_share:.2%}, and `edge` refuses {full_edge.peak.refused}. "
        "This is a first peak, before nodes know their bandwidth.",
    ]


def _bad_paths(results: _Results) -> list[str]:
    runs = _pair(results, "bad-peering")
    edge, nginx = (one.groups[ALL_AFFECTED] for one in runs)
    title = _title("The path to one ISP narrows slowly", *runs, sessions=edge.sessions)
    return [
        f"{title} Its viewers stall for {edge.stalled_share:.2%} of the time, against {nginx.stalled_share:.2%}. "
        f"They get {edge.bitrate_kbps:,.0f} kbit/s, against {nginx.bitrate_kbps:,.0f}."
    ]


def _faults(results: _Results) -> list[str]:
    titles = {
        "frozen-origin": "The primary encoder freezes",
        "zone-lost": "A whole city is lost, and players have their defaults",
    }
    lines = []
    for scenario, title in titles.items():
        edge, nginx = _pair(results, scenario)
        lines.append(
            f"{_title(title, edge, nginx)} Viewers stall for {edge.everyone.stalled_share:.2%} of the time, "
            f"against {nginx.everyone.stalled_share:.2%}."
        )
    edge, nginx = _pair(results, "flash-crowd")
    start = (
        f"{_title('A crowd comes that fits', edge, nginx)} The median start takes "
        f"{edge.everyone.start_p50_ms / 1000:.2f} s, against {nginx.everyone.start_p50_ms / 1000:.2f}."
    )
    return [*lines, start]


def _pair(results: _Results, scenario: str) -> tuple[Result, Result]:
    return results[scenario, EDGE.name], results[scenario, TUNED.name]


def _title(text: str, edge: Result, nginx: Result, sessions: int = 0) -> str:
    doubt = "; the machine was too slow to be sure" if edge.is_too_slow or nginx.is_too_slow else ""
    return f"**{text}** ({sessions or edge.everyone.sessions} sessions{doubt})."
