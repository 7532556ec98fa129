"""`PURGE` at the public port of running nodes, and events accepted at the admin port."""

from collections import Counter

import pytest

from cache.fake_origin import SEGMENT
from http_client import fetch
from wait import until

TOKEN = "a long random word"
BEARER = {"Authorization": f"Bearer {TOKEN}"}


@pytest.fixture
async def pair(running, http, tmp_path):
    """Two nodes with a token, which know each other and have stored a segment."""
    (tmp_path / "token").write_text(TOKEN)
    nodes = await running.start_nodes("pune", "delhi", admin__token_file=str(tmp_path / "token"))
    for node in nodes:
        assert (await fetch(http, node.member.public + SEGMENT)).status == 200
    return nodes


@pytest.fixture
def purge(http):
    async def purge(node, path=SEGMENT, **headers):
        async with http.request("PURGE", node.member.public + path, headers=BEARER | headers) as response:
            return response.status, await response.text()

    return purge


@pytest.mark.parametrize("path", [SEGMENT, SEGMENT.rpartition("/")[0] + "/*"])
async def test_purge_acts_on_every_node(pair, purge, path):
    pune, delhi = pair
    status, event = await purge(pune, path)
    assert status == 200
    assert '"body":"hard"' in event
    await until(lambda: len(pune.cache.store.memory) == len(delhi.cache.store.memory) == 0)
    await until(lambda: pune.events.to_json()[0]["missing"] == [])
    [event] = pune.events.to_json()
    assert event["reached"] == sorted(event["acted_ms"]) == ["delhi", "pune"]
    assert all(0 <= ms < 2000 for ms in event["acted_ms"].values())


async def test_purge_at_a_services_host_leaves_other_services(running, http, origin, purge, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    file = tmp_path / "services.toml"
    file.write_text('[[services]]\nname = "live"\nhosts = ["live.example.com"]\n')
    node = await running.start(
        "pune", admin__token_file=str(tmp_path / "token"), cache__services_file=str(file)
    )
    for host in ("live.example.com", "example.com"):
        assert (await fetch(http, node.member.public + SEGMENT, headers={"Host": host})).status == 200
    assert (await purge(node, Host="live.example.com"))[0] == 200
    assert (node.cache.holds("/@live" + SEGMENT), node.cache.holds(SEGMENT)) == (False, True)


async def test_soft_purge_keeps_stale_objects(pair, purge):
    assert (await purge(pair[0], **{"Fastly-Soft-Purge": "1"}))[0] == 200
    await until(lambda: all(one.cache.counters.purged_objects == 1 for one in pair))
    assert [len(one.cache.store.memory) for one in pair] == [1, 1]


async def test_purge_requires_the_token(pair, purge):
    for header in ("", "Bearer a guess", TOKEN.upper()):
        assert (await purge(pair[0], Authorization=header))[0] == 401
    assert [len(one.cache.store.memory) for one in pair] == [1, 1]


async def test_purge_is_off_without_tokens(running, purge):
    node = await running.start("pune")
    assert await purge(node) == (403, "PURGE is off: set admin.token_file to enable it\n")


async def test_purge_is_off_if_client_certificates_are_required(running, purge, authority, tmp_path):
    cert, key = authority.sign("pune", "127.0.0.1")
    (tmp_path / "token").write_text(TOKEN)
    files = {"token_file": tmp_path / "token", "tls_cert_file": cert, "tls_key_file": key}
    files["tls_client_ca_file"] = authority.ca_file
    node = await running.start("pune", **{f"admin__{name}": str(path) for name, path in files.items()})
    status, text = await purge(node)
    assert (status, text[:12]) == (403, "PURGE is off")


async def test_purge_requires_a_role_and_is_audited(running, purge, tmp_path):
    (tmp_path / "tokens").write_text("read eye a-reader-s-long-token\npurge ci a-purger-s-long-token\n")
    node = await running.start("pune", admin__tokens_file=str(tmp_path / "tokens"))
    assert (await purge(node, Authorization="Bearer a-reader-s-long-token"))[0] == 403
    assert (await purge(node, Authorization="Bearer a-purger-s-long-token"))[0] == 200
    entries = node._admin.authorizer.audit_log.entries()
    assert [(one["who"], one["method"], one["path"], one["status"]) for one in entries] == [
        ("eye", "PURGE", SEGMENT, 403),
        ("ci", "PURGE", SEGMENT, 200),
    ]


async def test_flood_of_purges_is_limited_at_the_first_node_and_counted_by_origin(running, http):
    limits = {"admin__writes_per_s": "0.1", "admin__writes_burst": "20"}
    pune, delhi = await running.start_nodes("pune", "delhi", **limits)
    statuses = Counter()
    for number in range(200):
        async with http.post(f"{pune.member.admin}/v1/purge", json={"url": f"/{number}"}) as response:
            statuses[response.status] += 1
    assert statuses.keys() == {202, 429}
    assert 20 <= statuses[202] <= 22
    await until(lambda: delhi.events.origins["pune"] == statuses[202])
    metrics = (await fetch(http, f"{delhi.member.admin}/metrics")).body.decode()
    assert f'edge_events_acted_total{{accepted_by="pune"}} {statuses[202]:.1f}' in metrics
    assert 'edge_events_acted_total{accepted_by="delhi"}' not in metrics
