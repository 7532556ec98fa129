import msgspec
import pytest

from admin.site import Site
from edge.admin.openapi import document
from edge.admin.routes import RULES


async def test_every_route_is_described():
    site = Site()
    await site.client.close()
    routes = site.api.app().router.routes()
    registered = {(one.method, one.resource.canonical) for one in routes if one.method != "HEAD"}
    assert registered == set(RULES)
    operations = {
        (method.upper(), path.removesuffix("/{file}")): operation
        for path, methods in document()["paths"].items()
        for method, operation in methods.items()
    }
    assert set(operations) == registered
    assert len({one["operationId"] for one in operations.values()}) == len(registered)


@pytest.mark.parametrize(
    "rule", [rule for rule in RULES.values() if rule.request], ids=lambda rule: rule.request.__name__
)
def test_audited_fields_exist(rule):
    assert rule.audited
    assert set(rule.audited) <= {one.name for one in msgspec.structs.fields(rule.request)}


async def test_the_document_is_served_without_a_token():
    site = Site("a long random word")
    async with site.server, site.client:
        status, text, headers = await site.get("/v1/openapi.json")
    assert (status, headers["Content-Type"]) == (200, "application/json")
    assert msgspec.json.decode(text)["openapi"] == "3.1.0"
