"""Chromium lets only pages of listed sites read a service's objects, also after a redirect to another host."""

import pytest

from conformance.conftest import BACKENDS
from conformance.paid import write_services
from conformance.zone import started_zone
from needs import CHROMIUM, needs

pytestmark = needs(CHROMIUM)

READ = "([url, options]) => fetch(url, options).then(answer => answer.text(), () => 'refused')"


@pytest.mark.nightly(but="nginx-service")
@pytest.mark.parametrize("by", ["service", "origin"])
@pytest.mark.parametrize("backend", BACKENDS)
async def test_only_a_listed_site_reads(backend, by, page, origin, running, http, tmp_path):
    origin.serve("/page.html", b"<!doctype html>", {"Content-Type": "text/html"})
    port = origin.url.rpartition(":")[2]
    listed, other = f"http://localhost:{port}", f"http://127.0.0.1:{port}"
    services = '[[services]]\nname = "live"\npaths = ["/live/"]\n'
    fields, cookies = {"Cache-Control": "max-age=600"}, []
    if by == "service":
        services += f'cors_sites = ["{listed}"]\n'
        cookies = [{"credentials": "include"}]
    else:
        fields["Access-Control-Allow-Origin"] = listed
    origin.serve("/live/7.m4s", b"media", fields)
    settings = {"cache__origin": origin.url, "cache__services_file": write_services(tmp_path, services)}
    async with started_zone(backend, running, http, tmp_path, ["localhost"], **settings) as [subject]:
        entry = subject.url.replace("localhost", "127.0.0.1")
        for site, expected in ((listed, "media"), (other, "refused")):
            await page.goto(f"{site}/page.html")
            for url in (f"{subject.url}/live/7.m4s", f"{entry}/v1/route/live/7.m4s"):
                for options in ({}, *cookies, {"headers": {"CMCD-Session": 'sid="1"'}}):
                    found = await page.evaluate(READ, [url, options | {"cache": "no-store"}])
                    assert found == expected, (site, url, options)
