"""The manual stays short, each page can be found, and the program accepts its settings."""

import pytest

from certificates import Authority
from edge.config import Source, load
from edge.config.cdns import parse_cdns
from edge.config.services import parse_services
from edge.hosts.folders import write_folders
from manual.cluster import EXAMPLE, with_lines
from manual.pages import DOCS, MANUAL, MARKDOWN, NOT_RUN, ROOT, blocks, parse_blocks

README = ROOT / "README.md"
# What `edge init` has written for a node that is set up by hand.
BASE = {"node.name": "edge-1", "node.zone": "pune", "gossip.keys_file": "cluster.key"}
LANGUAGES = {"sh", "console", "text", "toml", "ini", "yaml", "json", "js", "kotlin"}
each_page = pytest.mark.parametrize("page", MANUAL, ids=lambda page: page.stem)


def words(page):
    return len(page.read_text("utf-8").split())


def test_all_pages_have_at_most_90000_words():
    assert sum(map(words, MARKDOWN)) <= 90_000


@each_page
def test_page_is_short(page):
    """Thresholds and algorithms belong into the code."""
    assert words(page) <= (800 if page == README else 1_400)


def test_readme_lists_all_pages():
    text = README.read_text("utf-8")
    assert [page.name for page in DOCS if f"](docs/{page.name})" not in text] == []


@each_page
def test_no_block_escapes_the_tests_by_its_language(page):
    assert {block.language for block in blocks(page)} <= LANGUAGES
    assert len(blocks(page)) * 2 == page.read_text("utf-8").count("```")


@each_page
def test_settings_of_a_page_are_valid(page, tmp_path):
    files = Authority(tmp_path).sign("tls", "cdn.example.com", "*.cdn.example.com")
    (tmp_path / "cdn.pem").write_text("".join(file.read_text() for file in files))
    (tmp_path / "s3-keys").write_text("AWS_ACCESS_KEY_ID=AKIAEXAMPLE\nAWS_SECRET_ACCESS_KEY=secret\n")
    (tmp_path / "services.toml").write_text('[[services]]\nname = "live"\n')
    for block in (block for block in blocks(page) if block.language == "toml"):
        if block.file == "cluster.toml":
            (tmp_path / block.file).write_text(with_lines(EXAMPLE, block.text))
            write_folders(tmp_path / block.file, tmp_path / "hosts", lambda _: None)
        elif block.file == "services.toml":
            assert parse_services(block.text, page.name) or parse_cdns(block.text, page.name)
        else:
            assert page.stem == "by-hand", "other pages show the cluster file"
            load(Source.flags(BASE), Source.toml(block.text, page.name))


def test_only_marked_blocks_are_not_run():
    text = f"```sh\na\n```\n{NOT_RUN}why -->\n\n  ```console\n  $ b\n  c …\n  $ d\n  ```\n"
    marked, shown = parse_blocks(text)
    assert (marked.is_run, shown.is_run) == (False, True)
    assert shown.commands() == [("b", "c.*"), ("d", None)]
