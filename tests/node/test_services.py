"""The services of a node follow their files."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from edge.model import ConfigError
from edge.node import services as module
from edge.node.services import Services
from wait import until

LIVE = '[[services]]\nname = "live"\npaths = ["/live/"]\n'
VOD = '[[services]]\nname = "vod"\npaths = ["/vod/"]\n'


@asynccontextmanager
async def running(file):
    """The services of a file, and all names that `on_change` has seen."""
    seen = []
    services = Services(
        str(file), on_change=lambda: seen.append([one.name for one in services.table.services])
    )
    job = asyncio.create_task(services.run())
    yield services, seen
    job.cancel()


@pytest.mark.parametrize("ask", [False, True], ids=["by itself", "after SIGHUP"])
async def test_a_changed_file_is_announced(tmp_path, monkeypatch, ask):
    monkeypatch.setattr(module, "CHECK_EVERY_S", 60 if ask else 0.01)
    file = tmp_path / "services.toml"
    file.write_text(LIVE)
    async with running(file) as (services, seen):
        file.write_text(LIVE + VOD)
        if ask:
            services.reload()
        await until(lambda: seen)
    assert seen == [["live", "vod"]]


async def test_a_wrong_file_changes_nothing(tmp_path, caplog):
    file = tmp_path / "services.toml"
    file.write_text(LIVE)
    async with running(file) as (services, seen):
        file.write_text(LIVE + VOD + "ttl_min_s = -1\n")
        services.reload()
        await until(lambda: services.files.failures)
        assert f"{file}:7: services[1].ttl_min_s" in caplog.text
        file.write_text(VOD)
        services.reload()
        await until(lambda: seen)
    assert seen == [["vod"]]


async def test_header_files_are_read_again(tmp_path, caplog):
    file, headers = tmp_path / "services.toml", tmp_path / "headers"
    headers.write_text("# for the packager\nx-key: one\n")
    file.write_text(f'{LIVE}origin_headers_file = "{headers}"\n')
    async with running(file) as (services, _):
        found = services.origin_headers("live")
        assert found.fields == {"X-Key": "one"}
        headers.write_text("X-Key: two\n")
        services.reload()
        await until(lambda: found.fields == {"X-Key": "two"})
        headers.write_text("secret")
        services.reload()
        await until(lambda: services.header_files.failures)
    assert found.fields == {"X-Key": "two"}
    assert f"{headers}:1: is not a header field" in caplog.text
    assert "secret" not in caplog.text


@pytest.mark.parametrize("text", [None, b"\xff"], ids=["missing", "no text"])
def test_a_node_needs_a_readable_file(tmp_path, text):
    file = tmp_path / "services.toml"
    if text:
        file.write_bytes(text)
    with pytest.raises(ConfigError, match="cannot be read"):
        Services(str(file))


def test_without_a_file_there_are_no_services():
    assert Services().table.services == ()
