"""Files as nginx writes them into its cache."""

import struct

HEADERS = b"HTTP/1.1 200 OK\r\nContent-Type: video/mp4\r\nSurrogate-Key: final v240\r\nEdge-Fill: abcd-7-1700000000\r\n"


def cache_file(version=5, valid_sec=2_000_000_000, headers=HEADERS, body=b""):
    start = struct.pack("=Qq", version, valid_sec) + bytes(320)
    return start + b"\nKEY: /live/7.m4s|||\n" + headers + b"\r\n" + body
