"""The HTTP API for the buttons of the live page."""

import random

import pytest

from edge.demo.cities import CITIES
from edge.demo.cluster import DemoNode
from edge.demo.control import FAULTS_PATH, ControlServer, FaultController
from edge.demo.faults import Faults
from edge.demo.ports import choose_ports

CUT_MUMBAI = {"kind": "city", "name": "mumbai", "on": True}


class Control:
    """A server with the buttons for faults."""

    def __init__(self):
        ports = choose_ports(len(CITIES), well_known=False)
        self.nodes = tuple(map(DemoNode, CITIES, ports.cities, strict=False))
        self.changes = []  # faults after each change
        faults = FaultController(self.nodes, self.changes.append, random.Random(1))
        self.server = ControlServer(self.nodes, ports.control, {FAULTS_PATH: faults})
        self.url = self.server.url + FAULTS_PATH


@pytest.fixture
async def control():
    control = Control()
    await control.server.start()
    yield control
    await control.server.close()


async def test_live_page_of_a_node_may_change_faults(control, http):
    page = {"Origin": control.nodes[1].admin}
    async with http.post(control.url, json=CUT_MUMBAI, headers=page) as response:
        assert response.status == 200
        assert response.headers["Access-Control-Allow-Origin"] == page["Origin"]
    assert control.changes == [Faults({("city", "mumbai")})]
    async with http.get(control.url, headers=page) as response:
        assert CUT_MUMBAI in (await response.json())["faults"]
    async with http.options(control.url, headers=page) as response:
        assert response.status == 204
        assert response.headers["Access-Control-Allow-Headers"] == "Content-Type"


@pytest.mark.parametrize(
    "headers", [{"Origin": "http://evil.example"}, {"Origin": "null"}, {"Host": "evil.example:7798"}]
)
async def test_other_pages_and_host_names_are_refused(control, http, headers):
    for method in ("GET", "POST", "OPTIONS"):
        async with http.request(method, control.url, json=CUT_MUMBAI, headers=headers) as response:
            assert response.status == 403
            assert "Access-Control-Allow-Origin" not in response.headers
    assert control.changes == []


@pytest.mark.parametrize(
    ("body", "content_type", "status"),
    [
        (b"kind=city&name=mumbai", "application/x-www-form-urlencoded", 415),
        (b'{"kind": "city", "name": "mumbay", "on": true}', "application/json", 400),
        (b"{", "application/json", 400),
        (b"[]", "application/json", 400),
    ],
)
async def test_invalid_change_is_refused(control, http, body, content_type, status):
    async with http.post(control.url, data=body, headers={"Content-Type": content_type}) as response:
        assert response.status == status
    assert control.changes == []
