"""`edge services`: the table of a file, and what it says about files that are wrong."""

import codecs
import json

import pytest

from programs import run_edge

TEXT = """
[[services]]
name = "live"
hosts = ["live.example.com", "*.live.example.com"]
origins = ["http://me:hunter2@10.0.0.2:80;priority=2", "http://10.0.0.3:80"]
query = "only quality"

[[services]]
name = "images"
paths = ["/img/"]
"""


@pytest.fixture
def check(tmp_path):
    """Runs `edge services check` on a file with this content."""

    async def run(content):
        (tmp_path / "services.toml").write_bytes(content)
        return await run_edge("services", "check", str(tmp_path / "services.toml"))

    return run


@pytest.mark.parametrize(
    "content",
    [TEXT.encode(), codecs.BOM_UTF8 + TEXT.replace("\n", "\r\n").encode()],
    ids=["plain", "from Windows"],
)
async def test_a_valid_file_is_shown_as_a_table(check, content):
    result = await check(content)
    assert result.exit_code == 0
    assert [" ".join(line.split()) for line in result.output.splitlines()] == [
        "NAME HOSTS PATHS ORIGINS QUERY",
        "live live.example.com, *.live.example.com all http://10.0.0.2:80, http://10.0.0.3:80 only quality",
        "images all /img/ those of section cache all",
    ]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (TEXT.replace('"only quality"', '"10s"').encode(), "services.toml:6: services[0].query: '10s' is not all, "),
        (b"\xff", "services.toml cannot be read: it is not UTF-8 text"),
        (b"services:\n  - name: live\n", "services.toml:1: this looks like YAML"),
    ],
)  # fmt: skip
async def test_a_wrong_file_is_refused_with_the_reason(check, content, message):
    result = await check(content)
    assert result.exit_code == 2
    assert message in result.output
    assert len(result.output.splitlines()) == 1


async def test_a_file_without_services(check):
    assert (await check(b"")).output.startswith("no services: ")


async def test_a_valid_file_as_json(check, tmp_path):
    await check(b'[[services]]\nname = "images"\npaths = ["/img/"]\n')
    result = await run_edge("services", "check", str(tmp_path / "services.toml"), "-o", "json")
    service = {"name": "images", "hosts": [], "paths": ["/img/"], "query": "all", "origins": []}
    assert json.loads(result.output) == {"services": [service], "cdns": []}


async def test_other_cdns_of_a_file_are_listed(check, tmp_path):
    result = await check(b'[[cdns]]\nname = "backup"\nurl = "https://cdn.example.com"\nmax_mbps = 500\n')
    assert result.exit_code == 0, result.output
    assert {"backup", "https://cdn.example.com"} <= set(result.output.split())
    result = await run_edge("services", "check", str(tmp_path / "services.toml"), "-o", "json")
    assert [cdn["name"] for cdn in json.loads(result.output)["cdns"]] == ["backup"]
