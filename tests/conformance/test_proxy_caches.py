"""A caching proxy in front of a node, or between two, must not give a paid or restricted object to others."""

from functools import partial

import pytest

from cache.fake_origin import SEGMENT
from conformance.conftest import BACKENDS
from conformance.paid import LIVE, get, paid_settings, stored
from conformance.zone import started_zone
from edge.config import TOKEN_FIELD
from edge.wire.peer_auth import HEADER
from public.signing.signer import Signer
from wait import until

SERVICES = LIVE + '[[services]]\nname = "news"\npaths = ["/news/"]\nallow = ["IN"]\n'
SERVICES += '[[services]]\nname = "tv"\nhosts = ["tv.example.com"]\npaths = ["/tv/"]\n'
PUBLIC = {"Cache-Control": "public, max-age=600, s-maxage=900", "Other-CDN-Cache-Control": "max-age=900"}


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture(params=BACKENDS)
async def zone(request, origin, running, http, tmp_path, signer):
    settings = paid_settings(tmp_path, origin, signer, SERVICES)
    for path in (SEGMENT, "/news/1.m4s", "/free/1.m4s"):
        origin.serve(path, b"media", PUBLIC)
    async with started_zone(request.param, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as zone:
        yield zone


async def test_only_free_objects_stay_public_also_when_another_node_has_filled_them(zone, signer, origin):
    cookie = {"Cookie": f"{TOKEN_FIELD}={signer.token()}"}
    for path in (SEGMENT, "/news/1.m4s", "/free/1.m4s"):
        for subject in zone:
            first = await get(subject, path, **cookie)
            await until(partial(stored, subject, path, **cookie))
            for answer in (first, await get(subject, path, **cookie)):
                fields = {name: answer.headers[name] for name in PUBLIC if name in answer.headers}
                assert fields == (PUBLIC if "free" in path else {"Cache-Control": "private, max-age=600"})
        assert origin.counts[path] == 1


async def test_responses_to_nodes_may_not_be_stored_on_the_way(zone):
    as_node = {HEADER: zone[1].node.serving.peer_auth.header_for("node-0")}
    for path in (SEGMENT, "/free/1.m4s"):
        fields = (await zone[0].get(path, Edge_Private="1", **as_node)).headers
        assert (fields["Cache-Control"], fields.get("CDN-Cache-Control")) == ("private, no-store", None)
    # Earlier versions give this field to their viewers, and take the lifetime from the other one.
    fields = (await zone[0].get(SEGMENT, **as_node)).headers
    assert (fields["Cache-Control"], fields["CDN-Cache-Control"][:12]) == (
        "private, max-age=600",
        "max-age=900,",
    )


async def test_own_responses_of_a_node_may_not_be_stored(zone):
    for path, method in (("/@tv/a", "GET"), ("/a", "POST")):
        answer = await zone[0].get(path, method)
        assert (answer.status > 400, answer.headers["Cache-Control"]) == (True, "no-store")
