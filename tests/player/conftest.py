import pytest

from player.live_origin import LiveOrigin


@pytest.fixture
async def origins():
    both = LiveOrigin(), LiveOrigin()
    for one in both:
        await one.start()
    yield both
    for one in both:
        await one.stop()
