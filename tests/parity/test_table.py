"""Both backends answer the table alike: in status, headers, body, count and log line."""

from pathlib import Path

import pytest

from needs import needs
from parity.differences import DEAD, DIFFERENCES, DRAINING, Case
from parity.observing import STATES, Observer
from parity.table import ROWS
from public.signing.logins import LOGINS
from public.signing.signer import Signer
from volumes import small_volume

# All that nginx sends if it needs its node, and has none. The page must be able to read it.
UNAVAILABLE = {"status": 503, "body": b"this node cannot serve the object now\n", "header Retry-After": "1"}


@pytest.fixture
def observe(tmp_path, origin, monkeypatch):
    signer, logins = Signer(tmp_path), [kind(tmp_path) for kind in LOGINS.values()]

    async def observe(backend, state, rows):
        folder = tmp_path / f"{backend}-{STATES.index(state)}"
        with small_volume(folder / "volume", 64), monkeypatch.context() as patch:
            return await Observer(backend, folder, origin, signer, logins, patch).observe(state, rows)

    return observe


def forbidden(case):
    """The parts in which the outcomes differ, although no difference allows it."""
    both = {part: (case.embedded.get(part), case.nginx.get(part)) for part in case.embedded | case.nginx}
    return {
        part: values
        for part, values in both.items()
        if values[0] != values[1] and not any(one.allows(case, part) for one in DIFFERENCES)
    }


def needs_no_node(row):
    """Whether nginx has all that it needs for a row. It may also have stored an answer about the token."""
    has_token = (
        row.folder.split("/")[1] in ("paid", "both", "required", *LOGINS)
        and "{sealed}" not in row.rule.target
    )
    is_shared = not (row.rule.is_purged or row.is_live_playlist or has_token or "/forwarded/" in row.folder)
    return row.status in (204, 307) or (row.is_stored and row.status < 300 and is_shared)


def while_dead(row, running, outcome):
    """What to expect of nginx without its node."""
    if outcome["body"] != UNAVAILABLE["body"] and (outcome["status"] != 503 or row.rule.method != "HEAD"):
        return {part: value for part, value in running.items() if not part.startswith(("line", "counted"))}
    assert not needs_no_node(row), f"{row} is not served"
    cors = {
        part: running.get(part)
        for part in running | outcome
        if part.startswith("header Access-Control-Allow")
    }
    has_origins_cors = "/forwarded/" in row.folder or "/own/" in row.folder  # which nginx cannot know
    return outcome | UNAVAILABLE | ({} if has_origins_cors else cors) | {"body": outcome["body"]}


@pytest.mark.nightly(but="runs")
@pytest.mark.integration
@needs("nginx", "mount", "umount")
@pytest.mark.parametrize("level", [0, 1, 3])
@pytest.mark.parametrize("state", STATES)
async def test_both_backends_answer_alike(observe, state, level):
    rows = [row for row in ROWS if row.rule.level == level]
    embedded, embedded_counts = await observe("embedded", "runs" if state == "is dead" else state, rows)
    nginx, nginx_counts = await observe("nginx", state, rows)
    if state == "is dead":
        embedded = {row: while_dead(row, embedded[row], nginx[row]) for row in rows}
    elif state == "drains":
        running, _ = await observe("embedded", "runs", rows)
        by_nginx = [
            row for row in rows if nginx[row]["status"] != 302 and (row.is_stored or row.status > 300)
        ]
        embedded |= {row: running[row] for row in by_nginx if embedded[row]["status"] == 302}
    else:
        check_results(state, rows, embedded, nginx)
    wrong = {
        str(row): found for row in rows if (found := forbidden(Case(state, row, embedded[row], nginx[row])))
    }
    assert not wrong
    if state not in ("drains", "is dead") and level < 3:
        assert nginx_counts == embedded_counts


def check_results(state, rows, embedded, nginx):
    """The backends might also be wrong alike."""
    for row in rows:
        is_known = "/vod/" not in row.folder or (
            state != "starts" and (row.is_stored or row.kind != "playlist")
        )
        assert embedded[row]["status"] == row.status or not is_known, str(row)
        assert embedded[row]["counted"] == (embedded[row]["status"] in (200, 206)), str(row)
        if row.rule.is_purged:
            assert embedded[row]["header Etag"] == '"new"', str(row)
        elif needs_no_node(row) and row.status < 204 and state != "starts":
            assert nginx[row]["header Cache-Status"] == '"pune"; hit', str(row)


def test_the_manual_lists_exactly_these_differences():
    page = (Path(__file__).parents[2] / "docs/nginx.md").read_text("utf-8")
    section = page.partition("## What is different from the node's own cache")[2].partition("\n## ")[0]
    listed = [" ".join(item.split()) for item in section.split("\n- ")[1:]]
    assert listed == [*(one.text for one in DIFFERENCES), DRAINING, DEAD]
