"""Which requests are those of other nodes, and from which nodes a missing object is requested."""

import time
from types import SimpleNamespace

import pytest

from cache.fake_origin import SEGMENT, Clock
from decide.views import node, view
from edge.decide.origins.placement import ORIGIN, FillSource, fill_sources
from edge.model import Status
from edge.public.origins.peers import FillSources
from edge.state.view import VIEW_AGE_S
from edge.wire.keys import KeyRing
from edge.wire.peer_auth import HEADER, create_header
from http_client import fetch
from public.signing.signer import Signer

ALONE, BOTH = view(node("me")), view(node("me"), node("owner"))
OWNER = FillSource("owner", "http://owner.example")
PATHS = [f"/live/{number}.m4s" for number in range(100)]
PATH = next(path for path in PATHS if OWNER in fill_sources(BOTH, path, ()))


def test_view_is_reused_for_a_few_milliseconds():
    clock, views = Clock(), [BOTH, ALONE]
    sources = FillSources(views.pop, clock=clock)
    for _ in range(10):
        assert list(sources(PATH, ())) == [ORIGIN]
    clock.now += VIEW_AGE_S
    for _ in range(10):
        assert list(sources(PATH, ())) == [OWNER, ORIGIN]


@pytest.mark.parametrize("status", Status)
def test_cache_learns_which_nodes_are_lost(status):
    sources = FillSources(lambda: view(node("me"), node("owner", status=status)))
    cluster = sources.as_cluster("", SimpleNamespace(header_for=None), None)
    assert cluster.is_lost("owner") == (status.name in ("SUSPECT", "UNREACHABLE"))


def test_failing_nodes_are_asked_last():
    sources = FillSources(lambda: BOTH)
    assert [source.node for source in sources(PATH, (), ["owner"])] == ["", "owner"]


@pytest.mark.parametrize(
    ("source", "viewer", "status"),
    [
        ("delhi", "127.0.0.1", 200),
        ("delhi", "192.0.2.1", 403),
        ("pune", "127.0.0.1", 403),
        ("stranger", "127.0.0.1", 403),
    ],
)
async def test_without_keys_only_members_on_this_machine_need_no_token(
    running, http, tmp_path, source, viewer, status
):
    pune, _ = await running.start_nodes(
        "pune",
        "delhi",
        signing__keys_file=str(Signer(tmp_path).file),
        signing__required_prefixes="/",
        routing__trusted_proxies="127.0.0.1/32",
    )
    field = create_header(KeyRing.insecure("edge"), "edge", source, "pune", time.time())
    headers = {HEADER: field, "X-Forwarded-For": viewer}
    assert (await fetch(http, pune.member.public + SEGMENT, headers=headers)).status == status
