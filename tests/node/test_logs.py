import logging
import os

import orjson
import pytest
from aiohttp.http_exceptions import BadHttpMessage

from edge.config import LogConfig
from edge.net.logs import configure_logging
from programs import run_edge


@pytest.fixture(autouse=True)
def own_logging():
    root = logging.getLogger()
    before = root.handlers[:], root.level
    yield
    root.handlers[:], root.level = before[0], before[1]


def test_text_format(capsys):
    configure_logging(LogConfig(level="info"))
    logging.getLogger("edge").debug("too fine")
    logging.getLogger("edge").warning("%s is unreachable", "pune")
    assert capsys.readouterr().err.endswith("WARNING edge: pune is unreachable\n")


def test_json_format(capsys):
    configure_logging(LogConfig(format="json"))
    logging.getLogger("edge").info("pune joined", extra={"kind": "joined", "node": "pune"})
    try:
        raise ValueError("a bug")
    except ValueError:
        logging.getLogger("edge").exception("failed\nin two lines")
    first, second = map(orjson.loads, capsys.readouterr().err.splitlines())
    assert first["time"].endswith("+00:00")
    assert {**first, "time": ""} == {
        "time": "",
        "level": "info",
        "logger": "edge",
        "message": "pune joined",
        "kind": "joined",
        "node": "pune",
    }
    assert "ValueError: a bug" in second["exception"]


def test_malformed_requests_are_not_logged(capsys):
    configure_logging(LogConfig(level="debug", format="json"))
    server = logging.getLogger("aiohttp.server")
    server.error("Error handling request", exc_info=BadHttpMessage("no HTTP"))
    server.error("Error handling request", exc_info=ValueError("a bug"))
    logging.getLogger("edge").debug("GET /%s: 400", b"\xff".decode(errors="surrogateescape"))
    found = [orjson.loads(line)["message"] for line in capsys.readouterr().err.splitlines()]
    assert found == ["Error handling request", "GET /\\udcff: 400"]


def name_as_journal(monkeypatch, file):
    """As systemd does for the stream that it gives to a service."""
    status = os.stat(file)  # noqa: PTH116  (it may be a descriptor)
    monkeypatch.setenv("JOURNAL_STREAM", f"{status.st_dev}:{status.st_ino}")


@pytest.mark.parametrize(("form", "lines_per_record"), [("console", 2), ("json", 1)])
def test_each_line_has_its_priority_in_the_journal(capfd, monkeypatch, form, lines_per_record):
    name_as_journal(monkeypatch, 2)
    configure_logging(LogConfig(level="debug", format=form))
    priorities = {"DEBUG": "<7>", "INFO": "<6>", "WARNING": "<4>", "ERROR": "<3>", "CRITICAL": "<2>"}
    for level, priority in priorities.items():
        logging.getLogger("edge").log(getattr(logging, level), "one\ntwo")
        lines = capfd.readouterr().err.splitlines()
        assert [line[:3] for line in lines] == [priority] * lines_per_record
        assert form != "json" or orjson.loads(lines[0][3:])["message"] == "one\ntwo"


def test_redirected_log_of_a_service_has_no_priorities(capfd, monkeypatch, tmp_path):
    name_as_journal(monkeypatch, tmp_path)
    configure_logging(LogConfig(format="json"))
    logging.getLogger("edge").warning("pune is unreachable")
    assert orjson.loads(capfd.readouterr().err)["level"] == "warning"


async def test_warning_and_error_of_a_command_have_their_priorities(monkeypatch, tmp_path):
    name_as_journal(monkeypatch, 2)
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr("edge.nginx.launch.nginx_version", lambda: "")
    flags = ("--cache-backend=nginx", f"--nginx-folder={tmp_path}", "--nginx-user=nobody")
    warning, error = (await run_edge("nginx", *flags)).output.splitlines()
    assert warning.startswith("<4>warning: nginx runs as root")
    assert error.startswith("<3>edge: nginx: is not installed")
