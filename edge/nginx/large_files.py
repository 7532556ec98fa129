"""Large files in nginx's cache: in slices, under keys that have the version of the file.

In place of the file nginx stores a pointer: a response without a body, which names the version and sends the request on
to the location for slices. It expires and is purged as the file would be, and slices of two versions are never mixed.
nginx stores no such response when it follows it. So this process requests it once more, at nginx's status server, which
does not follow it. An nginx without the module for slices follows the pointer to this process instead.
"""

import hashlib
import re

from edge.http.body import LargeBody
from edge.http.ranges import may_grow
from edge.http.request import Request
from edge.http.response import NO_STORE, Response, StoredResponse, text_response
from edge.nginx.headers import ASK_NODE, FILE_VERSION

SLICE_VARIANT = "slice:$edge_file_version:$slice_range"
_SLICE_RANGE = re.compile(r"bytes=\d+-\d+", re.ASCII)


def file_version(stored: StoredResponse | None) -> str:
    """The version of an object that nginx can store in slices; empty for all others."""
    body = stored.body if stored else None
    if not (stored and isinstance(body, LargeBody) and body.has_ranges) or may_grow(stored):
        return ""
    text = f"{body.size} {body.validator}".encode(errors="surrogateescape")
    return hashlib.sha256(text).hexdigest()[:16]


def pointer(stored: StoredResponse) -> Response:
    """The pointer to the slices of an object."""
    return Response(200, {**ASK_NODE, FILE_VERSION: file_version(stored)}, stored=stored)


def slice_variant(request: Request, version: str) -> str:
    """`SLICE_VARIANT` of nginx's request for a slice; empty if it is not for one."""
    wanted = request.headers.get("Range", "")
    return f"slice:{version}:{wanted}" if _SLICE_RANGE.fullmatch(wanted) else ""


def ask_again(request: Request) -> Response:
    """The response for a slice of an outdated version. If nginx has sent other slices, it closes the connection."""
    name = request.raw_path.rpartition("/")[2]
    return text_response(307, "", {"Location": f"./{name}?{request.query}".removesuffix("?"), **NO_STORE})
