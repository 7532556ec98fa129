"""Log levels at run time, at the admin port of running nodes."""

import logging

import orjson
import pytest

from cache.fake_origin import SEGMENT
from edge.admin.log_levels import EDGE
from edge.config import LogConfig
from edge.net.logs import configure_logging
from http_client import fetch
from programs import run_edge
from wait import until

TOKEN = "a long random word of an operator"
BEARER = {"Authorization": f"Bearer {TOKEN}"}


@pytest.fixture(autouse=True)
def restore_logging():
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    yield
    root.handlers[:], root.level = handlers, level
    logging.getLogger(EDGE).setLevel(logging.NOTSET)


@pytest.fixture
async def node(running, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    configure_logging(LogConfig(format="json"))
    return await running.start("pune", admin__token_file=str(tmp_path / "token"))


@pytest.fixture
def post(node, http):
    async def post(**body):
        async with http.post(f"{node.member.admin}/v1/log", json=body, headers=BEARER) as response:
            assert response.status == 200
            return await response.json()

    return post


async def test_level_is_restored_after_its_time(post):
    status = await post(level="debug", for_s=1)
    assert (status["self"], status["configured"], status["format"]) == ("pune", "info", "json")
    assert [(one["logger"], one["level"]) for one in status["changed"]] == [("edge", "debug")]
    assert logging.getLogger(EDGE).level == logging.DEBUG
    await until(lambda: logging.getLogger(EDGE).level == logging.NOTSET)


async def test_latest_change_counts_and_null_restores_the_configured_level(post):
    root = logging.getLogger()
    await post(level="debug", logger="root")
    status = await post(level="error", logger="root")
    assert (root.level, status["configured"], len(status["changed"])) == (logging.ERROR, "info", 1)
    assert (await post(level=None, logger="root"))["changed"] == []
    assert root.level == logging.INFO
    await post(level="debug", logger="root")
    await post(level="debug")
    assert (await post(level=None))["changed"] == []
    assert (root.level, logging.getLogger(EDGE).level) == (logging.INFO, logging.NOTSET)


async def test_stopping_node_restores_levels(post, running):
    await post(level="debug")
    await running.stop("pune")
    assert logging.getLogger(EDGE).level == logging.NOTSET


async def test_log_level_command(node, tmp_path):
    async def log_level(*arguments):
        options = ["--admin", node.member.admin, "--token-file", str(tmp_path / "token")]
        return await run_edge("log-level", *arguments, *options)

    assert "edge logs at debug until " in (await log_level("debug", "--for", "10m")).output
    assert len((await log_level()).output.splitlines()) == 2
    assert orjson.loads((await log_level("configured", "--output", "json")).output)["changed"] == []
    assert (await log_level("--for", "10m")).exit_code == 2


@pytest.mark.parametrize("log_format", ["console", "json"])
async def test_debug_log_contains_no_secrets(running, http, tmp_path, log_format, capfd):
    key = "c2VjcmV0LWtleS1vZi0zMi1ieXRlcy1leGFjdGx5LSE="
    (tmp_path / "token").write_text(TOKEN)
    (tmp_path / "keys").write_text(f"{key}\n")
    configure_logging(LogConfig(level="debug", format=log_format))
    files = {"admin__token_file": str(tmp_path / "token"), "gossip__keys_file": str(tmp_path / "keys")}
    pune = (await running.start("pune", **files)).member
    await running.start("delhi", **files)
    for url, headers in (
        (f"{pune.public}{SEGMENT}?URISigningPackage=a.signed.token", {"Cookie": "URISigningPackage=a.b.c"}),
        (f"{pune.admin}/v1/view?token={TOKEN.rsplit(maxsplit=1)[-1]}", BEARER),
        (f"{pune.admin}/v1/view", {"Authorization": "Bearer a wrong guess"}),
    ):
        await fetch(http, url, headers=headers)
    logged = capfd.readouterr().err
    for text in (f"GET {SEGMENT}: 200", "GET /v1/view: 200", "GET /v1/view: 401"):
        assert text in logged
    for secret in (TOKEN, "operator", key, "signed", "a.b.c", "wrong guess"):
        assert secret not in logged
    lines = [line for line in logged.splitlines() if "GET" in line]
    assert all((line[0] == "{") is (log_format == "json") for line in lines)
