"""A node says when its nginx has outdated rules."""

import pytest

from edge.cli.settings import load_settings
from edge.nginx import rules_check
from edge.nginx.config import digest_of_rules
from needs import needs
from surface.processes import run
from wait import until


def digest(**settings):
    return digest_of_rules(
        load_settings(None, {"cache__backend": "nginx", "nginx__folder": "/n", **settings})
    )


def test_digest_follows_only_what_nginx_uses():
    assert digest() == digest(node__zone="pune", log__level="debug", nginx__user="edge")
    assert digest() != digest(routing__trusted_proxies="10.0.0.0/8")


def test_digest_is_the_same_in_another_process():
    assert f"Edge-Rules {digest()};" in run("nginx-config", "--nginx-folder=/n").stdout


@pytest.mark.integration
@needs("nginx")
async def test_outdated_rules_are_reported_until_nginx_has_new_ones(
    site, running, http, tmp_path, monkeypatch, caplog
):
    async def get(path):
        async with http.get(node.member.admin + path) as answer:
            return await answer.text()

    monkeypatch.setattr(rules_check, "WARN_AFTER_S", 0)
    (tmp_path / "edge.toml").touch()
    site.settings["cache__services_file"] = str(tmp_path / "edge.toml")  # as `edge run --config` sets it
    node = await site.start_node(running)
    assert '"missing":[]' in await get("/v1/readiness")
    await running.stop("pune")
    assert "reload edge-nginx" not in caplog.text

    site.settings["routing__trusted_proxies"] = "10.0.0.0/8"
    node = await site.start_node(running)
    await until(lambda: "reload edge-nginx" in caplog.text)
    assert "reload edge-nginx" in await get("/v1/readiness")
    assert "reload edge-nginx" in await get("/v1/events")
    assert "\nedge_nginx_rules_outdated 1" in await get("/metrics")
    assert await get("/readyz") == "ready\n"

    await site.stop_nginx()
    await site.start_nginx()
    await until(lambda: any("nginx has current rules" in event.text for event in node._history))
    assert "\nedge_nginx_rules_outdated 0" in await get("/metrics")
    assert caplog.text.count("reload edge-nginx") == 1
