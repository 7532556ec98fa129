import msgspec
import pytest

from edge.report.schema import Report


@pytest.fixture
def start(running, tmp_path):
    def start(name, **settings):
        return running.start(name, node__state_path=str(tmp_path / name), **settings)

    return start


@pytest.fixture
def report(http):
    async def report(node, **query):
        async with http.get(f"{node.member.admin}/v1/report", params=query) as response:
            assert response.status == 200, await response.text()
            return msgspec.json.decode(await response.read(), type=Report)

    return report
