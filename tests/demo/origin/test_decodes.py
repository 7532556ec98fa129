"""FFmpeg decodes 20 s of every rendition, across the end of the loop, without errors or gaps."""

import subprocess

import pytest

from edge.demo.origin.media import MEDIA_EPOCH_S
from needs import needs
from wait import PATIENCE_S

pytestmark = pytest.mark.integration

SEGMENTS = range(MEDIA_EPOCH_S // 2 + 3, MEDIA_EPOCH_S // 2 + 13)  # segment 8 begins the second loop


@pytest.fixture(params=["v240", "v360", "v540", "v720", "a-hi", "a-en"])
def track(request, library):
    return library.track(request.param)


@pytest.fixture
def file(tmp_path, library, track):
    segments = (library.segment(track, number) for number in SEGMENTS)
    (tmp_path / "played.mp4").write_bytes(track.init + b"".join(segments))
    return tmp_path / "played.mp4"


def run(*command):
    """The output of a program; it must not print any warning."""
    result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=True)
    assert result.stderr == ""
    return result.stdout


@needs("ffprobe")
def test_frames_have_no_gap_and_segments_begin_with_a_key_frame(file, track):
    entries = "packet=dts,duration,flags"
    output = run("ffprobe", "-v", "warning", "-show_entries", entries, "-of", "csv=p=0", str(file))
    packets = [line.split(",") for line in output.split()]
    times = [int(time) for time, *_ in packets]
    frame = track.timescale // 25 if track.kind == "video" else 1024
    assert times == list(range(times[0], times[0] + len(times) * frame, frame))
    if track.kind == "video":
        keys = [index for index, (_, _, flags) in enumerate(packets) if flags.startswith("K")]
        assert keys == list(range(0, 500, 50))


@needs("ffmpeg")
def test_all_frames_are_decoded(file):
    run("ffmpeg", "-nostdin", "-v", "warning", "-xerror", "-i", str(file), "-f", "null", "-")
