"""An origin in a thread. Each folder has a stream, and each object differs at every request, which shows purges."""

import itertools
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

MPD = b"""<?xml version="1.0"?>
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="static" mediaPresentationDuration="PT2S" minBufferTime="PT2S">
<Period><AdaptationSet mimeType="video/mp4"><Representation id="v240" bandwidth="250000">
<SegmentTemplate media="v240/$Number$.m4s" startNumber="7" duration="2"/>
</Representation></AdaptationSet></Period>
</MPD>
"""
PLAYLISTS = {
    "main.m3u8": b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=250000\nv240/playlist.m3u8\n",
    "playlist.m3u8": b"#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n#EXT-X-ENDLIST\n",
    "main.mpd": MPD,
    "ladder.m3u8": b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=250000\nv240/live.m3u8\n"
    b"#EXT-X-STREAM-INF:BANDWIDTH=3000000\nv720/live.m3u8\n",
    "live.m3u8": b"#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n",
}


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        name = self.path.rpartition("/")[2]
        body = PLAYLISTS.get(name) or f"{self.path} {next(self.server.counter)}".encode()
        self.send_response(200)
        self.send_header("Cache-Control", "max-age=3600")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def serve_origin():
    """Its URL. The body of an object is its path, a space, and the number of the request."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.counter = itertools.count()
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
