"""The pages of the manual, and their blocks of code.

Tests run each `sh` and `console` block, unless the line after it begins with `NOT_RUN`. In a `console` block, the
lines below a command are its output, where … stands for any text.
"""

import re
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
_FOR_CONTRIBUTORS = ("comparison", "match", "remedies", "simulation", "systems")
DOCS = sorted((ROOT / "docs").glob("*.md"))
MANUAL = [
    ROOT / "README.md",
    *(one for one in DOCS if one.stem.islower() and one.stem not in _FOR_CONTRIBUTORS),
]
MARKDOWN = [
    *ROOT.glob("*.md"),
    *(one for top in ("docs", "helm", "manifests") for one in sorted((ROOT / top).rglob("*.md"))),
]
NOT_RUN = "<!-- not run: "


@dataclass(frozen=True)
class Block:
    language: str
    text: str
    is_run: bool

    @property
    def file(self):
        """The name in the first line of a TOML block. One without it is a part of a node's own settings."""
        return name[1] if (name := re.match(r"# (\w+\.toml)\n", self.text)) else "edge.toml"

    def commands(self):
        """Each command, with an expression for its output if the page shows one. An `sh` block is one command."""
        if self.language == "sh":
            return [(self.text, None)]
        return [
            (command, ".*".join(re.escape(part.strip()) for part in one_line(output).split("…")) or None)
            for command, output in re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", self.text, re.MULTILINE)
        ]


def one_line(text):
    return " ".join(text.split())


def parse_blocks(text):
    found = re.findall(r"^( *)```(\w*)\n(.*?)^\1```\n(?= *([^\n]*))", text, re.MULTILINE | re.DOTALL)
    return [
        Block(
            language,
            re.sub(rf"(?m)^{indent}", "", code),
            language in ("sh", "console") and not after.startswith(NOT_RUN),
        )
        for indent, language, code, after in found
    ]


def blocks(page):
    """The blocks of a page, whose path counts from the project's root."""
    return parse_blocks((ROOT / page).read_text("utf-8"))
