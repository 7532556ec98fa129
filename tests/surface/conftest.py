import pytest

from surface.origin import serve_origin
from surface.processes import export
from surface.releases import LAST


@pytest.fixture(scope="session")
def released(tmp_path_factory):
    """The program of the last release."""
    folder = tmp_path_factory.mktemp("released")
    if not export(folder):
        pytest.skip(f"needs the git history with {LAST}")
    return folder


@pytest.fixture
def origin_url():
    with serve_origin() as url:
        yield url
