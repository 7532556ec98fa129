"""Real origins whose encoders know nothing of each other: ffmpeg behind nginx, and ffmpeg with MediaMTX."""

import getpass
import re
from functools import partial

from edge.demo.reserved_ports import reserve_port
from loadtest.load.nodes.program import Program
from players.encoder import SEGMENT_S
from players.encoders.new_viewer import StartError, load, newest_media
from players.mediamtx import SETTINGS
from players.streams import run_ffmpeg
from wait import until

# Colour and H.264 level, so that both the segments and the initialization segments of the two origins differ.
PRIMARY, BACKUP = ("red", "3.0"), ("blue", "3.1")
_NGINX = """
daemon off; user {user}; pid nginx.pid; error_log stderr;
events {{}}
http {{
  access_log access.log;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  types {{ application/vnd.apple.mpegurl m3u8; application/dash+xml mpd; video/mp4 mp4 m4s; }}
  server {{ listen 127.0.0.1:{port}; root .; add_header Access-Control-Allow-Origin * always; }}
}}
"""


class RealOrigin:
    """A server in `folder`, and an encoder for each of its streams. They end with `stack`."""

    def __init__(self, folder, stack, look):
        self.folder, self._stack, self.port = folder, stack, reserve_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.encoders = {}  # by stream
        folder.mkdir()
        colour, level = look
        # Without audio, the position of a hidden video goes on while it has no media.
        sources = f"-f lavfi -i color={colour}:size=160x90:rate=25 -f lavfi -i sine=sample_rate=48000 -t 8"
        codecs = f"-pix_fmt yuv420p -c:v libx264 -preset ultrafast -g 25 -level {level} -c:a aac"
        run_ffmpeg(folder, *sources.split(), *codecs.split(), "clip.mp4")

    def start_encoder(self, stream):
        """Publish the clip in a loop. Copying it takes almost no processor time."""
        source = ("-re", "-stream_loop", "-1", "-i", str(self.folder / "clip.mp4"), "-c", "copy")
        command = ("ffmpeg", "-v", "error", "-nostdin", *source, *self._output(stream))
        self.encoders[stream] = self._start(stream, *command)

    async def wait_for_segments(self, http, stream, count):
        """Wait until a stream has had so many segments."""
        await until(partial(self._has_segments, http, stream, count), every_s=0.2)

    async def _has_segments(self, http, stream, count):
        try:
            _, segment = await newest_media(http, self.url + self.path(stream))
        except StartError, IndexError, AttributeError:  # the playlist has no segment yet
            return False
        return int(re.search(r"(\d+)\.\w+$", segment)[1]) - self.first_number + 1 >= count

    def _start(self, name, *command):
        return self._stack.enter_context(Program(*command, log=self.folder / f"{name}.log"))


class FilesOrigin(RealOrigin):
    """nginx serves the files of ffmpeg. The name of a stream begins with `hls` or `dash`."""

    first_number = 1

    async def start(self, _streams):
        (self.folder / "nginx.conf").write_text(_NGINX.format(user=getpass.getuser(), port=self.port))
        self._start("nginx", "nginx", "-p", str(self.folder), "-c", "nginx.conf", "-e", "stderr")

    def path(self, stream):
        return f"/{stream}/main.{'mpd' if stream.startswith('dash') else 'm3u8'}"

    def _output(self, stream):
        """Streams with `renamed` in their name have other file names at each origin."""
        (folder := self.folder / stream).mkdir()
        name = self.folder.name if "renamed" in stream else "video"
        if stream.startswith("dash"):
            options = f"-f dash -seg_duration {SEGMENT_S} -window_size 6"
            name += "-$RepresentationID$"
            names = f"-init_seg_name {name}-init.mp4 -media_seg_name {name}-$Number$.m4s"
            return (*options.split(), *names.split(), str(folder / "main.mpd"))
        options = f"-f hls -hls_time {SEGMENT_S} -hls_list_size 6 -hls_segment_type fmp4 -start_number 1"
        names = f"-master_pl_name main.m3u8 -hls_fmp4_init_filename {name}-init.mp4 -hls_segment_filename"
        paths = (folder / f"{name}-%d.m4s", folder / "video.m3u8")
        return (*options.split(), *names.split(), *map(str, paths))


class MediaMtxOrigin(RealOrigin):
    """MediaMTX makes low-latency HLS, with file names of its own for each stream."""

    first_number = 7  # the earlier ones are gaps

    async def start(self, streams):
        self._rtmp_port, file = reserve_port(), self.folder / "mediamtx.yml"
        paths = "".join(f"  {stream}:\n" for stream in streams)
        file.write_text(SETTINGS.format(self._rtmp_port, self.port, "true") + paths)
        self._start("mediamtx", "mediamtx", str(file))
        await until(lambda: "[HLS] listener opened" in (self.folder / "mediamtx.log").read_text())

    def path(self, stream):
        return f"/{stream}/index.m3u8"

    def _output(self, stream):
        return ("-f", "flv", f"rtmp://127.0.0.1:{self._rtmp_port}/{stream}")


async def create_origins(kind, folder, stack, streams):
    """A primary and a backup of a class, without encoders."""
    origins = (kind(folder / "primary", stack, PRIMARY), kind(folder / "backup", stack, BACKUP))
    for origin in origins:
        await origin.start(streams)
    return origins


async def start_encoders(http, origins, streams, apart):
    """Start the second encoder of each stream `apart` segments after the first, and wait until both can be played.

    The backup starts first if a stream has `higher` in its name; otherwise its numbers are lower.
    """
    order = {stream: origins[:: -1 if "higher" in stream else 1] for stream in streams}
    for turn, count in enumerate((apart, 3)):
        for stream in streams:
            order[stream][turn].start_encoder(stream)
        for stream in streams:
            await order[stream][turn].wait_for_segments(http, stream, count)


async def start_from(http, node_url, origin, stream):
    """Start a stream at a node like a new viewer. StartError unless it gets the newest media of `origin`."""
    direct = await newest_media(http, origin.url + origin.path(stream))
    urls = await newest_media(http, node_url + origin.path(stream))
    for url in urls:
        if await load(http, url) != await load(http, f"{origin.url}/{stream}/{url.rpartition('/')[2]}"):
            raise StartError(f"other bytes for {url}")
    newest, got = (int(re.search(r"(\d+)\.\w+$", one[-1])[1]) for one in (direct, urls))
    if got < newest - 2:
        raise StartError(f"segment {got} in place of {newest}")
