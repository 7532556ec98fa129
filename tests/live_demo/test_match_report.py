"""Reports of load tests in headless Chromium."""

import pytest

from loadtest.simulations.report import page as report_page
from needs import CHROMIUM, needs
from reports import driven, simulated

pytestmark = needs(CHROMIUM)
_PLOT_HEIGHTS = "[...document.querySelectorAll('svg')].map((plot) => plot.getBoundingClientRect().height)"
_OVERFLOW = "document.documentElement.scrollWidth - document.documentElement.clientWidth"
_BACKGROUND = "getComputedStyle(document.body).backgroundColor"


@pytest.mark.nightly
@pytest.mark.parametrize("create", [simulated, driven])
async def test_report_needs_no_other_files_and_fits_a_phone(page, create, tmp_path):
    requests, problems = [], []
    page.on("request", lambda request: requests.append(request.url))
    page.on("console", lambda message: problems.append(message.text))
    page.on("pageerror", lambda error: problems.append(str(error)))
    url = report_page.write(create(), tmp_path).as_uri()
    backgrounds = set()
    for scheme in ("light", "dark"):
        await page.emulate_media(color_scheme=scheme)
        await page.goto(url)
        backgrounds.add(await page.evaluate(_BACKGROUND))
        assert min(await page.evaluate(_PLOT_HEIGHTS)) > 50
    assert len(backgrounds) == 2
    await page.set_viewport_size({"width": 390, "height": 844})
    assert await page.evaluate(_OVERFLOW) <= 0
    assert [request for request in requests if not request.startswith("data:")] == [url, url]
    assert problems == []
