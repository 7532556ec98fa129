"""Fixtures of the tests that play a `scene`."""

import pytest

from encoders.conftest import processes, start_zones  # noqa: F401


@pytest.fixture
def workers(scene):
    return scene.workers
