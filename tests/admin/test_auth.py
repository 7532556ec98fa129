"""Roles, rate limits and the audit log of the admin port."""

import logging

import orjson
import pytest

from admin.site import Site
from edge.admin.routes import RULES
from edge.admin.tokens import Role

TOKENS = {
    Role.READ: "a-reader-s-long-token",
    Role.PURGE: "a-purger-s-long-token",
    Role.OPERATE: "an-operator-s-token",
}
JSON = {"Content-Type": "application/json"}


def bearer(role):
    return JSON | {"Authorization": f"Bearer {TOKENS[role]}"}


@pytest.fixture
def tokens_file(tmp_path):
    file = tmp_path / "tokens"
    file.write_text("".join(f"{role.text} {role.text}er {token}\n" for role, token in TOKENS.items()))
    return str(file)


@pytest.fixture
async def site(tokens_file):
    site = Site(tokens_file=tokens_file, writes_burst=1000)
    async with site.server, site.client:
        yield site


async def status_of(site, method, path, headers):
    url = site.server.make_url(path.replace("{name}", "final"))
    data = None if method == "GET" else b"{"
    async with site.client.request(method, url, headers=headers, data=data) as response:
        return response.status


@pytest.mark.parametrize(
    ("method", "path", "required"),
    [(method, path, rule.role) for (method, path), rule in RULES.items() if rule.role],
)
async def test_each_route_requires_its_role(site, method, path, required):
    assert await status_of(site, method, path, JSON) == 401
    answered = (502,) if path.endswith("/{path}") else (200, 400)  # this site has no public port
    for role in Role:
        allowed = answered if role >= required else (403,)
        assert await status_of(site, method, path, bearer(role)) in allowed


@pytest.mark.parametrize(
    ("method", "path"), [("GET", "/v1/new"), ("PUT", "/v1/view"), ("GET", "/v1/view/x"), ("GET", "/%761/new")]
)
async def test_unknown_routes_require_the_highest_role(site, method, path):
    assert await status_of(site, method, path, JSON) == 401
    assert await status_of(site, method, path, bearer(Role.PURGE)) == 403
    assert await status_of(site, method, path, bearer(Role.OPERATE)) in (404, 405)


async def test_encoded_paths_and_head_requests_do_not_bypass_the_check(site):
    assert await status_of(site, "GET", "/%761/view", JSON) == 401
    assert await status_of(site, "HEAD", "/v1/view", JSON) == 401


async def test_public_routes_need_no_token(site):
    assert await status_of(site, "GET", "/elsewhere", {}) == 404
    for (method, path), rule in RULES.items():
        if rule.role is None and path not in ("/page", "/v1/sync"):
            expected = 404 if path == "/v1/keys/handover" else 200  # this node has no join key
            assert await status_of(site, method, path.replace("{name}", "EdgePartition"), {}) == expected


@pytest.mark.parametrize("name", ["NoSuchAlert", "..%2FSECURITY", "EdgePartition.md"])
async def test_only_runbooks_are_served_as_such(site, name):
    assert await status_of(site, "GET", f"/runbooks/{name}", {}) == 404


async def test_runbook_is_the_section_of_one_alert(site):
    async with site.client.get(site.server.make_url("/runbooks/EdgePartition")) as response:
        text = await response.text()
    assert (response.content_type, text.partition("\n")[0]) == ("text/plain", "EdgePartition")
    assert text.count("Severity") == 1


async def test_write_requests_are_audited_without_secrets(site, caplog):
    requests = [
        (Role.PURGE, "/v1/purge", {"url": "/a", "soft": True}, 202),
        (Role.PURGE, "/v1/purge", {"url": 1}, 400),
        (Role.OPERATE, "/v1/events", {"key": "toss", "body": "secret"}, 202),
        (Role.PURGE, "/v1/log", {"level": None}, 403),
    ]
    with caplog.at_level(logging.INFO, "edge.audit"):
        for role, path, body, status in requests:
            assert (await site.post(path, body, **bearer(role)))[0] == status
        assert (await site.post("/v1/purge", {"url": "/a"}))[0] == 401
    audit = orjson.loads((await site.get("/v1/audit", **bearer(Role.OPERATE)))[1])
    assert (audit["count"], audit["origins"]) == (4, {"1": 2})
    entries = audit["orders"]
    assert [(one["who"], one["path"], one["status"]) for one in entries] == [
        (f"{role.text}er", path, status) for role, path, _, status in requests
    ]
    assert (entries[0]["what"], entries[0]["event"]["key"]) == ({"url": "/a", "soft": True}, "url:/a")
    assert entries[2]["what"] == {"key": "toss"}
    lines = [record.getMessage() for record in caplog.records if record.name == "edge.audit"]
    assert lines[0] == 'purgeer (purge, 127.0.0.1): POST /v1/purge {"url":"/a","soft":true}: 202'
    assert len(lines) == 4
    assert not [one for one in ("secret", *TOKENS.values()) if one in str(audit) + caplog.text]


@pytest.mark.parametrize("character", ["\u202e", "\u2066", "\u2028", "\u200b", "\x9b", "\x7f"])
async def test_audit_has_no_character_that_changes_how_it_reads(site, caplog, character):
    with caplog.at_level(logging.INFO, "edge.audit"):
        await site.post("/v1/events", {"key": f"टॉस{character}"}, **bearer(Role.OPERATE))
    [record] = [record for record in caplog.records if record.name == "edge.audit"]
    assert '{"key":"टॉस\ufffd"}' in record.getMessage()
    assert character not in orjson.dumps(record.audit).decode()


async def test_write_requests_are_limited_for_each_token(tokens_file):
    site = Site(tokens_file=tokens_file, writes_per_s=0.1, writes_burst=3)
    async with site.server, site.client:
        responses = [await site.post("/v1/purge", {"url": "/a"}, **bearer(Role.PURGE)) for _ in range(5)]
        assert [status for status, _ in responses] == [202, 202, 202, 429, 429]
        assert "from purgeer; retry after" in responses[-1][1]
        assert (await site.post("/v1/purge", {"url": "/a"}, **bearer(Role.OPERATE)))[0] == 202
        assert (await site.get("/v1/view", **bearer(Role.PURGE)))[0] == 200
        assert site.authorizer.counters.refused["rate"] == 2
        assert site.authorizer.audit_log.count == 4


async def test_without_tokens_write_requests_are_limited_for_each_address():
    site = Site(writes_per_s=0.1, writes_burst=2)
    async with site.server, site.client:
        assert [(await site.post("/v1/purge", {"url": "/a"}))[0] for _ in range(3)] == [202, 202, 429]


async def test_write_requests_of_all_tokens_together_are_limited(tmp_path):
    (tmp_path / "tokens").write_text("".join(f"purge n{n} {n:020}\n" for n in range(9)))
    site = Site(tokens_file=str(tmp_path / "tokens"), writes_per_s=0.1, writes_burst=1)
    async with site.server, site.client:
        statuses = [
            (await site.post("/v1/purge", {"url": "/a"}, Authorization=f"Bearer {n:020}"))[0]
            for n in range(9)
        ]
    assert statuses == [202] * 5 + [429] * 4


async def test_request_that_fails_by_a_bug_is_audited(site, monkeypatch):
    monkeypatch.setattr(site.events, "minority_reason", lambda: 1 / 0)
    assert (await site.post("/v1/purge", {"url": "/a", "majority": True}, **bearer(Role.PURGE)))[0] == 500
    [entry] = site.authorizer.audit_log.entries()
    assert (entry["who"], entry["status"], entry["event"]) == ("purgeer", 500, {})
    assert site.authorizer.counters.answers["5xx"] == 1


async def test_wrong_tokens_are_counted_and_logged_once(site, caplog):
    for number in range(50):
        assert (await site.get("/v1/view", Authorization=f"Bearer guess-{number}"))[0] == 401
    assert site.authorizer.counters.refused["token"] == site.authorizer.counters.answers["4xx"] == 50
    assert len([one for one in caplog.records if one.name == "edge.admin.auth"]) == 1
    assert "guess" not in caplog.text
