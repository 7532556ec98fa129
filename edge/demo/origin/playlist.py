"""Live HLS playlists (RFC 8216) of the looped media, computed from the current time."""

import math
from datetime import UTC, datetime

from edge.demo.origin.media import Library, MediaTrack

WINDOW = 10  # segments in a playlist


def newest_segment(library: Library, now_s: float) -> int:
    """Number of the newest complete segment at Unix time `now_s`: the same on every origin and after a restart."""
    return int(now_s // library.segment_s) - 1


def multivariant(library: Library) -> str:
    """The multivariant playlist: all video bitrates and all languages."""
    videos = [track for track in library.tracks if track.kind == "video"]
    audios = [track for track in library.tracks if track.kind == "audio"]
    lines = ["#EXTM3U", "#EXT-X-VERSION:7", "#EXT-X-INDEPENDENT-SEGMENTS"]
    for index, audio in enumerate(audios):
        default = "NO" if index else "YES"
        lines.append(
            f'#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="audio",NAME="{audio.title}",LANGUAGE="{audio.language}",'
            f'DEFAULT={default},AUTOSELECT=YES,CHANNELS="1",URI="{audio.name}/playlist.m3u8"'
        )
    loudest = max((audio.peak_bps for audio in audios), default=0)
    typical = max((audio.mean_bps for audio in audios), default=0)
    for video in videos:
        codecs = ",".join([video.codec, *dict.fromkeys(audio.codec for audio in audios)])
        lines.append(
            f"#EXT-X-STREAM-INF:BANDWIDTH={video.peak_bps + loudest},AVERAGE-BANDWIDTH={video.mean_bps + typical},"
            f'CODECS="{codecs}",RESOLUTION={video.width}x{video.height},FRAME-RATE={video.fps:.3f}'
            + (',AUDIO="audio"' if audios else "")
        )
        lines.append(f"{video.name}/playlist.m3u8")
    return "\n".join(lines) + "\n"


def media(library: Library, track: MediaTrack, now_s: float, window: int = WINDOW) -> str:
    """The media playlist of one rendition with the newest `window` complete segments."""
    last = newest_segment(library, now_s)
    numbers = range(last - window + 1, last + 1)
    # Every rounded EXTINF must be at most the target duration (RFC 8216 §4.3.3.1).
    target = max(math.floor(track.duration_s(number) + 0.5) for number in range(len(track.fragments)))
    lines = ["#EXTM3U", "#EXT-X-VERSION:7", f"#EXT-X-TARGETDURATION:{target}"]
    lines += [
        f"#EXT-X-MEDIA-SEQUENCE:{numbers[0]}",
        "#EXT-X-INDEPENDENT-SEGMENTS",
        '#EXT-X-MAP:URI="init.mp4"',
    ]
    for number in numbers:
        start = datetime.fromtimestamp(library.start_s(track, number), UTC)
        lines.append(
            f"#EXT-X-PROGRAM-DATE-TIME:{start.isoformat(timespec='milliseconds').replace('+00:00', 'Z')}"
        )
        lines += [f"#EXTINF:{track.duration_s(number):.5f},", f"{number}.m4s"]
    return "\n".join(lines) + "\n"
