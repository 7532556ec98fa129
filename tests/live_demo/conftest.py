import shutil
import signal

import pytest
from playwright.async_api import async_playwright

from clusters.conftest import cluster
from live_demo.demo import Demo
from needs import CHROMIUM
from wait import PATIENCE_S

__all__ = ["cluster"]  # a fixture


@pytest.fixture
async def page():
    """A page in headless Chromium."""
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(
            executable_path=shutil.which(CHROMIUM),
            args=["--disable-gpu", "--autoplay-policy=no-user-gesture-required"],
        )
        page = await browser.new_page(viewport={"width": 1440, "height": 900})
        page.set_default_timeout(1000 * PATIENCE_S)
        yield page
        await browser.close()


@pytest.fixture(scope="module")
def shared_demo(tmp_path_factory):
    """One `edge demo` for the tests of a module. Ctrl-C must end all its processes."""
    demo = Demo(tmp_path_factory.mktemp("demo"))
    try:
        yield demo
        if demo.running:
            demo.end(signal.SIGINT)
    finally:
        demo.kill()


@pytest.fixture
async def demo(shared_demo):
    await shared_demo.wait_until_running()
    return shared_demo
