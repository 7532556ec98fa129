"""A live stream with several bitrates, as HLS and DASH."""

import re
from contextlib import asynccontextmanager

from aiohttp import web

from players.encoder import SEGMENT_S
from programs import Process
from wait import until

KBPS_BY_HEIGHT = {36: 250, 54: 600, 72: 1400, 90: 3000}  # small pictures, padded to these bitrates
HLS, DASH = "/live/master.m3u8", "/live/main.mpd"


@asynccontextmanager
async def live_ladder(origin, folder, *, has_late_rendition):
    """Let ffmpeg write the stream to a folder of an origin, and wait until players can start.

    ffmpeg writes the playlists after as many cuts as it has video renditions. With its defaults it soon cuts audio by
    itself, and from then on lists the highest rendition a segment late. A longer duration for audio prevents that.
    """

    async def mpd(_request):
        """ffmpeg suggests a delay of one segment, at which players have no buffer and stay at a low bitrate."""
        text = (folder / "main.mpd").read_text().replace('Delay="PT2S"', f'Delay="PT{4 * SEGMENT_S}S"')
        return web.Response(text=text, content_type="application/dash+xml")

    async def multivariant(_request):
        """ffmpeg gives mean bitrates here. Live encoders give peaks, which are commonly a tenth higher."""
        text = (folder / "master.m3u8").read_text()
        return web.Response(
            text=re.sub(r"(?<=:BANDWIDTH=)\d+", lambda bps: str(int(bps[0]) * 11 // 10), text)
        )

    def is_listed_as_wanted():
        last_numbers = {one.read_text().rpartition("-")[2] for one in folder.glob("media_*.m3u8")}
        return len(last_numbers) == 1 + has_late_rendition

    origin.on(DASH, mpd)
    origin.on(HLS, multivariant)
    folder.mkdir(parents=True)
    audio = "streams=a" if has_late_rendition else f"seg_duration={SEGMENT_S + 0.1},streams=a"
    command = [
        *("ffmpeg", "-v", "error", "-nostdin"),
        *("-re", "-f", "lavfi", "-i", "testsrc2=size=160x90:rate=10", "-re", "-f", "lavfi", "-i", "sine"),
        *("-c:v", "libx264", "-preset", "ultrafast", "-tune", "zerolatency", "-pix_fmt", "yuv420p"),
        *("-g", "10", "-threads", "1", "-x264-params", "nal-hrd=cbr"),
    ]
    for number, (height, kbps) in enumerate(KBPS_BY_HEIGHT.items()):
        command += ["-map", "0:v", f"-s:v:{number}", f"{height * 16 // 9}x{height}"]
        for option in ("b", "minrate", "maxrate", "bufsize"):
            command += [f"-{option}:v:{number}", f"{kbps}k"]
    command += [
        *("-map", "1:a", "-c:a", "aac", "-b:a", "64k"),
        *("-f", "dash", "-seg_duration", str(SEGMENT_S), "-window_size", "15", "-hls_playlist", "1"),
        *("-adaptation_sets", f"id=0,streams=v id=1,{audio}", "main.mpd"),
    ]
    process = Process("encoder", folder, *command, cwd=folder)
    try:
        await until((folder / "chunk-stream0-00005.m4s").exists)
        await until(is_listed_as_wanted)
        yield
    finally:
        process.kill()
