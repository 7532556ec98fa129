"""Makes recorded streams with ffmpeg and Shaka Packager, as their users do."""

import json
import subprocess

from players.packages import shaka_packager
from programs import output_of
from wait import PATIENCE_S

DURATION_S = 6
FRAMES = 150
SOURCE = (
    *("-f", "lavfi", "-i", f"testsrc2=size=160x90:rate=25:duration={DURATION_S}"),
    *("-f", "lavfi", "-i", f"sine=duration={DURATION_S}"),
    *("-c:v", "libx264", "-preset", "ultrafast", "-pix_fmt", "yuv420p", "-g", "25", "-c:a", "aac"),
)
# Padding makes the video larger than 8 MiB: the cache fetches ranges of such files without the rest.
PADDING = (
    *("-b:v", "16M", "-minrate", "16M", "-maxrate", "16M", "-bufsize", "16M"),
    *("-x264-params", "nal-hrd=cbr"),
)
HLS = ("-f", "hls", "-hls_time", "1", "-hls_list_size", "0")
FMP4 = ("-hls_segment_type", "fmp4", "-hls_segment_filename", "seg%d.m4s")
STREAMS = {  # what ffmpeg makes of the source
    "ts/main.m3u8": HLS,
    "fmp4/main.m3u8": (*HLS, *FMP4),
    "dash/main.mpd": ("-f", "dash", "-seg_duration", "1"),
}
BYTE_RANGES = "byte-ranges/main.m3u8"
ENCRYPTED = "encrypted/main.m3u8"
PACKAGED = (
    "packager/main.m3u8",
    "packager/main.mpd",
    "packager-ranges/main.m3u8",
    "packager-ranges/main.mpd",
)
ALL = (*STREAMS, BYTE_RANGES, ENCRYPTED, *PACKAGED)


def make(folder):
    """Write all streams to a folder."""
    source, large = folder / "source.mp4", folder / "large.mp4"
    run_ffmpeg(folder, *SOURCE, source)
    run_ffmpeg(folder, *SOURCE, *PADDING, large)
    for path, options in STREAMS.items():
        _segment(folder / path, source, *options)
    _segment(folder / BYTE_RANGES, large, *HLS, "-hls_segment_type", "fmp4", "-hls_flags", "single_file")
    _encrypt(folder / ENCRYPTED, source)
    _package(folder / "packager", source, "init_segment={0}-init.mp4,segment_template={0}-$Number$.m4s")
    _package(folder / "packager-ranges", large, "output={0}.mp4")


async def count_frames(url, *options):
    """The number of frames that ffmpeg decodes; `options` are those of its demuxer."""
    show = (
        "-count_frames",
        "-select_streams",
        "v:0",
        "-show_entries",
        "stream=nb_read_frames",
        "-of",
        "json",
    )
    found = json.loads(await output_of("ffprobe", "-v", "error", *options, *show, url))
    return int(found["streams"][0]["nb_read_frames"])


def run_ffmpeg(folder, *arguments):
    """Run ffmpeg in a folder until it ends."""
    command = ["ffmpeg", "-v", "error", "-nostdin", *arguments]
    subprocess.run(command, cwd=folder, check=True, timeout=PATIENCE_S)


def _segment(playlist, source, *options):
    playlist.parent.mkdir()
    run_ffmpeg(playlist.parent, "-i", source, "-c", "copy", *options, playlist.name)


def _encrypt(playlist, source):
    """Use a new key after half of the stream. The URLs of the keys differ by their query only."""
    playlist.parent.mkdir()
    half_s = DURATION_S // 2
    for number, flags in ((1, "omit_endlist"), (2, "append_list")):
        key = playlist.with_name(f"key?id={number}")
        key.write_bytes(bytes([number]) * 16)
        info = playlist.with_name("key-info")
        info.write_text(f"{key.name}\n{key}\n")
        begin_s = half_s * (number - 1)
        cut = ("-ss", str(begin_s), "-t", str(half_s), "-i", source, "-output_ts_offset", str(begin_s))
        options = (*HLS, "-hls_key_info_file", info, "-hls_flags", flags)
        run_ffmpeg(playlist.parent, *cut, "-c", "copy", *options, playlist.name)


def _package(folder, source, output):
    """Write a stream with Shaka Packager that has both an HLS playlist and an MPD."""
    folder.mkdir()
    streams = [f"in={source},stream={kind},{output.format(kind)}" for kind in ("video", "audio")]
    command = [shaka_packager(), *streams, "--segment_duration=1", "--generate_static_live_mpd", "--quiet"]
    outputs = ("--hls_master_playlist_output=main.m3u8", "--mpd_output=main.mpd")
    subprocess.run([*command, *outputs], cwd=folder, check=True, timeout=PATIENCE_S)
