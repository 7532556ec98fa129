"""`edge_file_rejected` shows which changed files are wrong, until they are right again."""

import base64

import pytest

from certificates import Authority
from edge.demo.reserved_ports import reserve_port
from public.signing.signer import HOST, Signer
from wait import until

SERVICES = """
[[services]]
name = "live"
paths = ["/live/"]
origins = ["http://127.0.0.1:1;bucket=media"]
origin_headers_file = "{0}/headers"
s3_keys_file = "{0}/s3"
signing = true
signing_keys_file = "{0}/live.json"

[[cdns]]
name = "backup"
url = "http://127.0.0.1:1"
signing = "akamai"
signing_key_file = "{0}/cdn"
"""
FILES = {  # by content
    "admin": "tokens",
    "cdn_keys": "cdn",
    "dns_records": "records",
    "gossip_keys": "ring",
    "networks": "networks",
    "origin_headers": "headers",
    "s3_keys": "s3",
    "services": "services.toml",
    "signing_keys": "keys.json",
    "tls": "pune.crt",
}


@pytest.fixture
async def node(running, tmp_path, monkeypatch):
    """A node that reads a file of each kind."""
    for module in ("net.file_watcher", "node.cdns", "node.orders.keyring", "node.services"):
        monkeypatch.setattr(f"edge.{module}.CHECK_EVERY_S", 0.05)
    cert, key = Authority(tmp_path).sign("pune", "127.0.0.1")
    for name in ("keys.json", "live.json"):
        Signer(tmp_path, name=name)
    for name, text in {
        "tokens": "read grafana a-long-token-of-grafana\n",
        "cdn": "0123456789abcdef0123456789abcdef",
        "ring": base64.b64encode(bytes(range(32))).decode(),
        "networks": "10.0.0.0/8 pune\n",
        "records": '@ TXT "text"\n',
        "headers": "X-Key: one\n",
        "s3": "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=secret\n",
        "services.toml": SERVICES.format(tmp_path),
    }.items():
        (tmp_path / name).write_text(text)
    settings = {
        "admin__tokens_file": "tokens",
        "cache__services_file": "services.toml",
        "dns__records_file": "records",
        "gossip__keys_file": "ring",
        "public__tls_cert_file": cert.name,
        "public__tls_key_file": key.name,
        "routing__places_file": "networks",
        "signing__keys_file": "keys.json",
    }
    paths = {name: str(tmp_path / file) for name, file in settings.items()}
    dns = {"dns__domain": "cdn.test", "dns__servers": "127.0.0.1", "dns__bind": f"127.0.0.1:{reserve_port()}"}
    return await running.start("pune", signing__authority=HOST, **dns, **paths)


def rejected(node):
    """The contents that are rejected."""
    (metric,) = [one for one in node._collector.collect() if one.name == "edge_file_rejected"]
    assert {one.labels["content"] for one in metric.samples} == FILES.keys()
    return {one.labels["content"] for one in metric.samples if one.value}


async def test_each_wrong_file_is_shown_until_it_is_right_again(node, tmp_path):
    assert rejected(node) == set()
    for content, name in FILES.items():
        file = tmp_path / name
        before = file.read_bytes()
        file.write_text("wrong")
        await until(lambda content=content: rejected(node) == {content})
        file.write_bytes(before)
        await until(lambda: not rejected(node))


async def test_services_apply_once_the_files_that_they_name_are_right(node, tmp_path):
    """The kubelet updates a Secret later than a ConfigMap."""
    services = tmp_path / "services.toml"
    services.write_text(services.read_text().replace("/headers", "/new-headers"))
    await until(lambda: rejected(node) == {"services"})
    (tmp_path / "new-headers").write_text("X-Key: two\n")
    await until(lambda: node.services.origin_headers("live").fields == {"X-Key": "two"})
    assert rejected(node) == set()


async def test_the_keys_of_a_removed_service_do_not_count(node, tmp_path):
    (tmp_path / "live.json").unlink()
    await until(lambda: rejected(node) == {"signing_keys"})
    (tmp_path / "services.toml").write_text(
        '[[services]]\nname = "vod"\npaths = ["/live/"]\nsigning = false\n'
    )
    await until(lambda: not rejected(node))
