import asyncio

import pytest

from cache.fake_origin import SEGMENT
from needs import needs
from nginx.site import viewers_of
from public.stream import HIGH, HLS, LOW, MAIN, MEDIA, MULTIVARIANT
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]


@pytest.fixture(autouse=True)
def serve_two_bitrates(origin):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    for path in (LOW, HIGH):
        origin.serve(path, MEDIA, HLS)


async def test_refused_session_is_not_counted_and_others_continue(site, running):
    site.settings["node__capacity"] = "2"
    node = await site.start_node(running)
    for sid in "ab":
        assert (await site.get(MAIN, CMCD_Session=f'sid="{sid}"')).status == 200
    for sid in "cd":
        refused = await site.get(MAIN, CMCD_Session=f'sid="{sid}"')
        assert refused.status == 503
        assert 10 <= int(refused.headers["Retry-After"]) <= 20
    for path in (MAIN, LOW, SEGMENT):
        assert (await site.get(path, CMCD_Session='sid="a"')).status == 200
    await until(lambda: node.traffic.requests_total >= 5)
    assert viewers_of(node) == {"a", "b"}
    await until(lambda: node.serving.routes.refused == 2)


async def test_bitrate_cap_applies_to_new_and_running_sessions(site, running):
    node = await site.start_node(running)
    assert (await site.get(MAIN)).body == MULTIVARIANT
    assert (await site.get(HIGH)).status == 200
    node.monsoon.order_override({"level": 1})
    await until(lambda: node.monsoon.level == 1)
    capped = await site.get(MAIN)
    assert (capped.status, b"v240/" in capped.body, b"v720/" in capped.body) == (200, True, False)
    async with asyncio.timeout(PATIENCE_S):  # nginx stores a playlist for about a second
        while (await site.get(HIGH)).headers.get("CMSD-Dynamic") != '"pune";mb=800':
            await asyncio.sleep(0.1)
    assert (await site.get(LOW)).status == 200
    node.monsoon.order_override({"level": None})
    await until(lambda: node.monsoon.level == 0)
    assert (await site.get(HIGH)).status == 200
    assert (await site.get(MAIN)).body == MULTIVARIANT


async def test_cmcd_data_of_hits_is_evaluated(site, running):
    site.settings |= {"node__zone": "mumbai", "node__isp": "jio", "routing__trusted_proxies": "127.0.0.1"}
    await site.stop_nginx()  # it logs X-Forwarded-For only if there are trusted proxies
    await site.start_nginx()
    node = await site.start_node(running)
    await site.get(MAIN)
    for number in range(3):
        cmcd = f"br%3D2400%2Cbs%2Cmtp%3D2100%2Cot%3Dv%2Csid%3D%22q{number}%22"
        assert (await site.get(f"{SEGMENT}?CMCD={cmcd}", X_Forwarded_For=f"192.0.2.{number}")).status == 200
        fields = {
            "CMCD_Object": "br=2400,ot=v",
            "CMCD_Request": "mtp=2100",
            "CMCD_Session": f'sid="h{number}"',
            "CMCD_Status": "bs",
        }
        assert (await site.get(SEGMENT, **fields)).status == 200
    await until(lambda: node.serving.health.survey.reports_read == 6)
    caps, place = node.serving.quality.agreement, ("mumbai", "jio")
    await until(lambda: place in caps.stats and caps.stats[place].sessions == 6)
    assert (caps.stats[place].kbps, caps.stats[place].stalls) == (2400, 1.0)
    await until(lambda: node.serving.overload.caps.kbps_at(place) == 300)
    assert b"v720/" not in (await site.get(MAIN)).body
