"""The tests that `helm test` runs, here against nodes in this process."""

import asyncio
import os
import sys

import pytest

from cache.fake_origin import SEGMENT
from certificates import Authority
from helm.render import CHART
from wait import PATIENCE_S


@pytest.fixture
async def nodes(running, tmp_path):
    """Two nodes whose admin port requires a token and a client certificate."""
    authority = Authority(tmp_path)
    cert, key = authority.sign("all", "127.0.0.1")
    (tmp_path / "token").write_text("a long random word\n")
    (tmp_path / "wrong").write_text("x" * 20)
    files = {"tls_cert_file": cert, "tls_key_file": key, "tls_ca_file": authority.ca_file}
    files |= {"tls_client_ca_file": authority.ca_file, "token_file": tmp_path / "token"}
    settings = {f"admin__{name}": str(path) for name, path in files.items()}
    members = [(await running.start(name, **settings)).member for name in ("a", "b")]
    return {
        "CHECK_HEADLESS": ",".join(one.admin.rpartition("/")[2] for one in members),
        "CHECK_SERVICE": members[0].public,
        "CHECK_ADMIN_SCHEME": "https",
        "CHECK_CERT_FILE": str(cert),
        "CHECK_KEY_FILE": str(key),
        "CHECK_TOKEN_FILE": str(tmp_path / "token"),
        "CHECK_REPLICAS": "2",
        "CHECK_PATH": SEGMENT,
        "CHECK_HAS_ORIGIN": "true",
        "CHECK_PATH_EXISTS": "true",
        "CHECK_FOLLOW": "true",
    }


async def check(name, env, **changed):
    """Run a test; its exit status, output and errors."""
    command = [sys.executable, "-I", "-S", str(CHART / "files/check.py"), name]  # standard library only
    pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.PIPE}
    process = await asyncio.create_subprocess_exec(*command, env=os.environ | env | changed, **pipes)
    out, errors = await asyncio.wait_for(process.communicate(), PATIENCE_S)
    return process.returncode, out.decode(), errors.decode()


async def test_the_tests_pass_on_a_healthy_cluster(nodes):
    found = await asyncio.gather(
        check("members", nodes),
        check("purge", nodes),
        check("route", nodes),
        check("route", nodes, CHECK_FOLLOW="false"),
    )
    assert [status for status, _, _ in found] == [0, 0, 0, 0], found
    members, purge, followed, named = (out for _, out, _ in found)
    assert members == "each of 2 pods sees the same 2 alive: a, b\n"
    assert purge == "purge acknowledged by all 2: a, b\n"
    assert "answered 200 with 5 bytes" in followed
    assert "not requested" in named


@pytest.mark.parametrize(
    ("name", "changed", "error"),
    [
        ("members", {"CHECK_REPLICAS": "3"}, "found 2 pods, expected 3"),
        # Fails without a DNS request.
        ("members", {"CHECK_HEADLESS": "[fe80::1%none]:7701"}, "does not resolve"),
        ("purge", {"CHECK_TOKEN_FILE": "wrong"}, "401"),
        ("route", {"CHECK_PATH": "/live/missing.m4s"}, "answered 404"),
    ],
)
async def test_a_failed_test_says_why(nodes, tmp_path, monkeypatch, name, changed, error):
    monkeypatch.chdir(tmp_path)
    status, _, errors = await check(name, nodes, CHECK_TIMEOUT_S="0.1", **changed)
    assert status == 1
    assert error in errors


async def test_the_default_path_need_not_exist_at_an_own_origin(nodes, tmp_path):
    missing = {"CHECK_PATH": "/live/missing.m4s", "CHECK_PATH_EXISTS": "false", "CHECK_TIMEOUT_S": "0.1"}
    status, found, _ = await check("route", nodes, **missing)
    assert (status, "answered 404" in found) == (0, True)


async def test_a_cluster_can_span_several_releases(nodes):
    """Each release tests its own pods, and tolerates the others."""
    own = {"CHECK_HEADLESS": nodes["CHECK_HEADLESS"].partition(",")[0], "CHECK_REPLICAS": "1"}
    assert await check("members", nodes, **own) == (0, "each of 1 pods sees the same 2 alive: a, b\n", "")
    assert await check("purge", nodes, **own) == (0, "purge acknowledged by all 1: a\n", "")


async def test_a_missing_node_is_named(nodes, running):
    address = running.nodes["b"].member.admin
    await running.crash("b")
    status, _, errors = await check("members", nodes, CHECK_TIMEOUT_S="0.1")
    assert status == 1
    assert address in errors
