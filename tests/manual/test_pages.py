"""The manual stays short, each page can be found, and the program accepts its settings."""

import tomllib

import pytest

from edge.config import Source, load
from edge.config.cdns import parse_cdns
from edge.config.services import parse_services
from edge.hosts.description import parse_cluster
from manual.pages import MANUAL, NOT_RUN, ROOT, blocks, parse_blocks

README = ROOT / "README.md"
# What a page takes for granted: the settings of `edge init`, and of the pages before it.
BASE = {"node.name": "edge-1", "node.zone": "pune", "gossip.keys_file": "cluster.key"}
LANGUAGES = {"sh", "console", "text", "toml", "ini", "yaml", "json", "js", "kotlin"}
each_page = pytest.mark.parametrize("page", MANUAL, ids=lambda page: page.stem)


def words(page):
    return len(page.read_text("utf-8").split())


def test_manual_has_at_most_15000_words():
    assert sum(words(page) for page in MANUAL) <= 15_000


@each_page
def test_page_is_short(page):
    """Thresholds, algorithms, formats and exceptions belong into docs/reference."""
    assert words(page) <= (1_400 if page == README else 1_000)


@pytest.mark.parametrize(
    ("index", "pages"),
    [(README, MANUAL[1:]), (ROOT / "docs/reference/README.md", list(ROOT.glob("docs/reference/[a-z]*.md")))],
    ids=["manual", "reference"],
)
def test_index_lists_all_pages(index, pages):
    text = index.read_text("utf-8")
    assert not [page.name for page in pages if f"]({page.relative_to(index.parent)})" not in text]


@each_page
def test_no_block_escapes_the_tests_by_its_language(page):
    assert {block.language for block in blocks(page)} <= LANGUAGES
    assert len(blocks(page)) * 2 == page.read_text("utf-8").count("```")


@each_page
def test_settings_of_a_page_are_valid(page):
    for text in (block.text for block in blocks(page) if block.language == "toml"):
        if "zones" in tomllib.loads(text):
            parse_cluster(tomllib.loads(text))
            continue
        load(Source.flags(BASE), Source.toml(text, page.name))
        if "services" in tomllib.loads(text):
            parse_services(text, page.name)
        if "cdns" in tomllib.loads(text):
            parse_cdns(text, page.name)


def test_only_marked_blocks_are_not_run():
    text = f"```sh\na\n```\n{NOT_RUN}why.</sub>\n\n  ```console\n  $ b\n  c …\n  $ d\n  ```\n"
    marked, shown = parse_blocks(text)
    assert (marked.is_run, shown.is_run) == (False, True)
    assert shown.commands() == [("b", "c.*"), ("d", None)]
