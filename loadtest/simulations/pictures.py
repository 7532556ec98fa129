"""Saves the pictures of the documentation."""

from pathlib import Path

import matplotlib as mpl
from matplotlib.figure import Figure


def save(figure: Figure, title: str, out: Path) -> None:
    """Save as SVG or PNG, by the file's ending; equal figures give equal files."""
    out.parent.mkdir(parents=True, exist_ok=True)
    metadata = {"Date": None, "Title": title} if out.suffix == ".svg" else None
    with mpl.rc_context({"svg.hashsalt": "epidemic", "svg.fonttype": "none"}):
        figure.savefig(out, dpi=figure.dpi, metadata=metadata)
