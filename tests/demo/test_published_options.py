"""The live page's player has the options that the documentation gives for hls.js."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def test_live_page_has_the_options_for_hls_js():
    example = re.search(
        r"const player = new Hls\(\);\n(.*?)```", (ROOT / "docs/players.md").read_text(), re.DOTALL
    )[1]
    assert _code(example) in _code((ROOT / "edge/admin/page/player.js").read_text())


def _code(text):
    """JavaScript without comments and blanks."""
    return re.sub(r"// .*|\s", "", text)
