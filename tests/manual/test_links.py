"""Links in all pages, and the pages that other files name, lead to files and headings that exist."""

import re
from functools import cache

from manual.pages import MARKDOWN, ROOT

SOURCES = ("edge", "loadtest", "helm", "manifests", ".ci", ".github")
SUFFIXES = {"", ".py", ".js", ".html", ".j2", ".sh", ".json", ".yaml", ".yml", ".toml", ".tpl", ".txt"}


def without_code(text):
    return re.sub(r"^ *```.*?^ *```", "", text, flags=re.MULTILINE | re.DOTALL)


@cache
def anchors(page):
    """The anchors that GitHub makes of the headings."""
    headings = re.findall(r"^#+ (.*)", without_code(page.read_text("utf-8")), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def exists(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or anchor in anchors(target))


def broken_links(page, text):
    """Relative links and images of a page whose file or heading does not exist."""
    targets = re.findall(r"\]\(([^)\s]+)[^)]*\)|(?:src|srcset|href)=\"([^\"]+)\"", without_code(text))
    links = [markdown or html for markdown, html in targets]
    return [link for link in links if "://" not in link and not exists(page, link)]


def broken_mentions(text):
    """Paths of pages, counted from the project's root, whose file or heading does not exist."""
    paths = re.findall(r"(?<![\w/])docs/[\w/-]+\.(?:md|svg)(?:#[\w-]+)?", text)
    return [path for path in paths if not exists(ROOT / "README.md", path)]


def test_broken_links_are_found():
    text = '[a](no-such.md#x) <img src="nor.svg"> [b](https://example.org) [c](README.md#documentation) [d](#nor)'
    assert broken_links(ROOT / "README.md", text) == ["no-such.md#x", "nor.svg", "#nor"]
    text = "See docs/dns.md, docs/dns.md#nor and docs/nor.md."
    assert broken_mentions(text) == ["docs/dns.md#nor", "docs/nor.md"]


def test_links_between_pages_work():
    broken = [
        f"{page.relative_to(ROOT)}: {link}"
        for page in MARKDOWN
        for link in broken_links(page, page.read_text("utf-8"))
    ]
    assert not broken, "\n".join(broken)


def test_pages_that_code_chart_and_dashboards_name_exist():
    found = [path for top in SOURCES for path in (ROOT / top).rglob("*") if path.suffix in SUFFIXES]
    broken = [
        f"{file.relative_to(ROOT)}: {path}"
        for file in (*found, *MARKDOWN, ROOT / "Makefile", ROOT / "Containerfile")
        if file.is_file()
        for path in broken_mentions(file.read_text("utf-8", errors="replace"))
    ]
    assert not broken, "\n".join(broken)
