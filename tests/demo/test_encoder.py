"""The button that freezes the encoder reaches the origin, also after its restart."""

from contextlib import asynccontextmanager

from aiohttp.test_utils import TestServer

from edge.demo.encoder import EncoderSwitch
from edge.demo.origin import media
from edge.demo.origin.server import Origin
from edge.demo.reserved_ports import reserve_port
from wait import until


async def test_encoder_stays_frozen_through_a_restart_until_it_is_switched_on(http):
    port, library, now_s = reserve_port(), media.load(), 1_800_000_000
    url = f"http://127.0.0.1:{port}"

    @asynccontextmanager
    async def origin():
        async with TestServer(Origin(library, clock=lambda: now_s).app(), port=port):
            yield

    async def advances():
        nonlocal now_s
        now_s += 2
        async with http.get(f"{url}/live/v240/{now_s // 2 - 1}.m4s") as response:
            return response.status == 200

    async def stands_still():
        return not await advances()

    async with open_switch(url) as switch:
        async with origin():
            assert await advances()
            switch.set_frozen(True)
            await until(stands_still, every_s=0.2)
        async with origin():
            await until(stands_still, every_s=0.2)
            switch.set_frozen(False)
            frozen_s = now_s
            await until(advances, every_s=0.2)
            assert now_s - frozen_s < 30  # before the fault would end by itself


@asynccontextmanager
async def open_switch(url):
    switch = EncoderSwitch(url)
    try:
        yield switch
    finally:
        await switch.close()
