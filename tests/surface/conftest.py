import pytest

from surface.origin import serve_origin
from surface.processes import NEWEST, RELEASES, export


def pytest_itemcollected(item):
    """The gate runs the program of the newest release only."""
    if {"release", "released"} <= {*item.fixturenames} and item.callspec.params["release"] != NEWEST:
        item.add_marker(pytest.mark.nightly)


@pytest.fixture(scope="module", params=RELEASES)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def released(release, tmp_path_factory):
    """The program of the release."""
    folder = tmp_path_factory.mktemp("released")
    if not export(release, folder):
        pytest.skip(f"needs the git history with {release}")
    return folder


@pytest.fixture
def origin_url():
    with serve_origin() as url:
        yield url
