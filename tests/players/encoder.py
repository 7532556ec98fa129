"""A live encoder that can be restarted."""

from programs import Process
from wait import until

SEGMENT_S = 2
FRAMES = 200  # of the stream with byte ranges, which ends
FORMATS = {
    "main.m3u8": (
        *("-f", "hls", "-hls_time", str(SEGMENT_S), "-hls_list_size", "5"),
        *("-hls_segment_type", "fmp4", "-hls_segment_filename", "seg%d.m4s"),
    ),
    "byte-ranges.m3u8": (
        *("-t", "8", "-f", "hls", "-hls_time", str(SEGMENT_S), "-hls_list_size", "0"),
        *("-hls_segment_type", "fmp4", "-hls_flags", "single_file"),
    ),
    "main.mpd": ("-f", "dash", "-seg_duration", str(SEGMENT_S), "-window_size", "5"),
}


class Encoder:
    """ffmpeg, which writes a live stream with a picture of one colour to a folder."""

    def __init__(self, folder):
        self.folder = folder
        self.process = None
        folder.mkdir()

    async def start(self, name, colour, *options):
        """Start, and wait until the playlist has been written."""
        playlist = self.folder / name
        before = playlist.stat().st_mtime_ns if playlist.exists() else 0
        source = ("-re", "-f", "lavfi", "-i", f"color={colour}:size=160x90:rate=25", "-pix_fmt", "yuv420p")
        codec = ("-c:v", "libx264", "-preset", "ultrafast", "-tune", "zerolatency", "-g", "25")
        command = ("ffmpeg", "-v", "error", "-nostdin", *source, *codec, *FORMATS[name], *options, name)
        self.process = Process("encoder", self.folder, *command, cwd=self.folder)
        await until(lambda: playlist.exists() and playlist.stat().st_mtime_ns > before)

    async def wait_for_segments(self, count):
        """Wait until this many segments have been written."""
        await until(lambda: len(self.media) > count)  # one more file: the initialization segment

    @property
    def media(self):
        """The names of all segments, with those of initialization segments."""
        return [path.name for path in self.folder.iterdir() if path.suffix in {".m4s", ".mp4"}]
