import pytest

from surface.origin import serve_origin
from surface.processes import RELEASES, export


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
