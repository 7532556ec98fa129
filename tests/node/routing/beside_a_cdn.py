"""Follows the steps of the page about running beside a CDN."""

import shlex

from manual.pages import blocks
from programs import run_edge

BEGIN, RAISE, GO_BACK = (block for block in blocks("docs/other-cdns.md") if "cdns add present" in block.text)


async def follow(block, node, cdn_url):
    """Run the commands of a block."""
    for line in block.text.replace("https://present.example.com", cdn_url).splitlines():
        result = await run_edge(*shlex.split(line, comments=True)[1:], f"--admin={node.member.admin}")
        assert result.exit_code == 0, result.output
