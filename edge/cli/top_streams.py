"""The viewers of each stream in `edge top`, from `viewers.by_stream` of /v1/view."""

from typing import Any

from rich.cells import cell_len, set_cell_size
from rich.text import Text

from edge.cli.top_summary import NAME_WIDTH
from edge.net.text import printable


def stream_lines(streams: list[dict[str, Any]], width: int, lines_max: int | None) -> list[Text]:
    """A line for each stream, with its zones. If they do not fit, the last line has the sum of the rest."""
    if lines_max is not None and len(streams) > lines_max:
        if lines_max < 2:
            return []
        rest = sum(stream["viewers"] for stream in streams[lines_max - 1 :])
        streams = [*streams[: lines_max - 1], {"stream": "", "viewers": rest, "zones": {}}]
    width_max = max(16, 2 * (width - NAME_WIDTH) // 3)
    names = [_shortened(printable(stream["stream"]) or "other streams", width_max) for stream in streams]
    name_width = max(map(cell_len, names), default=0)
    return [
        Text.assemble(
            (f"{stream['viewers']:,}".rjust(NAME_WIDTH - 2), "bold"),
            f"  {set_cell_size(name, name_width)}  ",
            (_zones(stream["zones"]), "dim"),
        )
        for name, stream in zip(names, streams, strict=True)
    ]


def _zones(viewers: dict[str, int]) -> str:
    largest = sorted(viewers, key=lambda zone: -viewers[zone])
    return ", ".join(f"{printable(zone) or 'no zone'} {viewers[zone]:,}" for zone in largest)


def _shortened(name: str, width: int) -> str:
    """Without its middle, because paths may differ at either end."""
    if cell_len(name) <= width:
        return name
    start = width // 3
    return f"{set_cell_size(name, start)}…{set_cell_size(name[::-1], width - start - 1)[::-1]}"
