"""What operators see of the services of a running node: the API, the command, metrics and the view."""

import json

import msgspec
import pytest

from cache.fake_origin import PretendOrigin
from edge.admin.routes import RULES
from http_client import Viewer, fetch
from programs import run_edge

SERVICES = """
[[services]]
name = "live"
hosts = ["live.example.com"]
origins = ["http://me:hunter2@HOST", "http://127.0.0.1:1;priority=2"]
origin_headers_file = "FOLDER/headers"

[[services]]
name = "images"
paths = ["/img/"]
"""


@pytest.fixture
async def node(tmp_path, running):
    """A node with two services; a viewer has asked twice for an object of the first one, and once for no service."""
    origin = PretendOrigin()
    await origin.start()
    origin.serve("/a.mp4", b"12345678", {"Cache-Control": "max-age=60"})
    (tmp_path / "headers").write_text("X-Key: swordfish\n")
    text = SERVICES.replace("HOST", origin.url.removeprefix("http://")).replace("FOLDER", str(tmp_path))
    (tmp_path / "services.toml").write_text(text)
    yield await running.start("pune", cache__services_file=str(tmp_path / "services.toml"))
    await origin.stop()


@pytest.fixture
async def visited(node, http):
    viewer = Viewer(http, node.member.public)
    for host in ("live.example.com", "live.example.com", "other.example.com"):
        await viewer.get("/a.mp4", Host=host)
    return node


async def test_services_are_described_without_secrets(visited, http):
    answer = await fetch(http, f"{visited.member.admin}/v1/services")
    data = json.loads(answer.body)
    live, images = data["services"]
    assert (live["name"], live["hosts"], images["paths"]) == ("live", ["live.example.com"], ["/img/"])
    assert [(one["up"], one["priority"]) for one in live["origins"]] == [(True, 1), (True, 2)]
    assert (live["totals"]["requests"], live["totals"]["hits"], live["totals"]["served_bytes"]) == (2, 1, 16)
    assert (images["totals"]["requests"], data["others"]["requests"]) == (0, 1)
    metrics = (await fetch(http, f"{visited.member.admin}/metrics")).body
    view = (await fetch(http, f"{visited.member.admin}/v1/view")).body
    for text in (answer.body, metrics, view):
        assert b"hunter2" not in text
        assert b"swordfish" not in text
    msgspec.convert(data, RULES["GET", "/v1/services"].response)


async def test_metrics_have_a_label_for_the_service(visited, http):
    lines = (await fetch(http, f"{visited.member.admin}/metrics")).body.decode().splitlines()
    assert 'edge_service_requests_total{service_name="live"} 2.0' in lines
    assert 'edge_service_requests_total{service_name="images"} 0.0' in lines
    assert 'edge_service_requests_total{service_name="-"} 1.0' in lines
    assert 'edge_origin_up{origin="http://127.0.0.1:1"} 1.0' in lines


async def test_the_command_lists_them(visited):
    result = await run_edge("services", f"--admin={visited.member.admin}")
    head, live, images, others = [line.split() for line in result.output.splitlines()]
    assert head == ["NAME", "REQUESTS", "HITS", "SENT", "HOSTS", "PATHS", "ORIGINS", "QUERY"]
    assert live[:6] == ["live", "2", "50%", "0.0", "MB", "live.example.com"]
    assert live[-3:] == ["http://127.0.0.1:1", "up", "all"]
    assert images[:3] == ["images", "0", "-"]
    assert others[:2] == ["-", "1"]


OBJECTS = ("/@live/a.mp4", "/a.mp4", "/img/a.mp4", "/img/old/a.mp4")


@pytest.mark.parametrize(
    ("arguments", "purged"),
    [
        (["--service=live"], ["/@live/a.mp4"]),
        (["--service=live", "--url=/a.mp4"], ["/@live/a.mp4"]),
        (["--service=live", "--prefix=/b"], []),
        (["--service=images"], ["/img/a.mp4"]),
        (["--service=images", "--prefix=/img/old/"], None),
        (["--service=images", "--url=/img/old/a.mp4"], None),
        (["--service=images", "--tag=a"], None),
        (["--service=rest"], ["/a.mp4"]),
        (["--service=none"], None),
    ],
)
async def test_a_purge_of_a_service_leaves_the_others(tmp_path, running, http, arguments, purged):
    origin = PretendOrigin()
    await origin.start()
    names = {"live": 'hosts = ["live.example.com"]', "images": 'paths = ["/img/"]'}
    names |= {"old": 'paths = ["/img/old/"]', "rest": ""}
    text = "".join(f'[[services]]\nname = "{name}"\n{rule}\n' for name, rule in names.items())
    (tmp_path / "services.toml").write_text(text + f'origins = ["{origin.url}"]\n')
    settings = {"cache__services_file": str(tmp_path / "services.toml"), "cache__origin": origin.url}
    node = await running.start("pune", **settings)
    for path in OBJECTS:
        origin.serve(path.removeprefix("/@live"), b"12345678", {"Cache-Control": "max-age=60"})
        assert (await Viewer(http, node.member.public).get(path)).status == 200
    result = await run_edge("purge", *arguments, f"--admin={node.member.admin}")
    assert result.exit_code == (2 if purged is None else 0), result.output
    assert [path for path in OBJECTS if not node.cache.holds(path)] == (purged or [])
    await origin.stop()


async def test_too_many_exceptions_are_refused(tmp_path, running):
    names = [f"channel-{number:050}" for number in range(60)]
    tables = [f'[[services]]\nname = "{name}"\npaths = ["/{name}/{name}/{name}/"]\n' for name in names]
    (tmp_path / "services.toml").write_text("".join(tables) + '[[services]]\nname = "rest"')
    node = await running.start("pune", cache__services_file=str(tmp_path / "services.toml"))
    result = await run_edge("purge", "--service=rest", f"--admin={node.member.admin}")
    assert result.exit_code == 2
    assert "--service: too many other services have paths among those of rest; purge parts" in result.output
    result = await run_edge("purge", "--service=rest", "--prefix=/a/", f"--admin={node.member.admin}")
    assert result.output.startswith("purge prefix:/a/: applied by 1 of 1 members")
