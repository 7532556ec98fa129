"""A live stream with several renditions, for tests of sessions."""

MAIN, LOW, HIGH = "/live/main.m3u8", "/live/v240/playlist.m3u8", "/live/v720/playlist.m3u8"
MULTIVARIANT = b"""#EXTM3U
#EXT-X-STREAM-INF:BANDWIDTH=300000,RESOLUTION=426x240
v240/playlist.m3u8
#EXT-X-STREAM-INF:BANDWIDTH=3000000,RESOLUTION=1280x720
v720/playlist.m3u8
"""
MEDIA = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:7\n#EXTINF:2,\n7.m4s\n"
HLS = {"Content-Type": "application/vnd.apple.mpegurl", "ETag": '"1"', "Cache-Control": "max-age=1"}
