"""Playlists as an encoder has them while it writes."""

PAGE = b"<!DOCTYPE html>\n<html><body>Service unavailable</body></html>"
KEPT = {"Cache-Control": "max-age=600"}


def listing(last):
    lines = "".join(f"#EXTINF:2,\n{number}.m4s\n" for number in range(last - 2, last + 1))
    return f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{last - 2}\n{lines}".encode()
