"""Large files, which nginx stores in slices.

Only the node knows which objects are large. It answers a request for one by sending nginx on to its location for
slices, and creates an empty file under the object's path. From then on nginx goes there by itself with every range.
An nginx without the module for slices is sent on to the node instead.

All slices of a file that nginx has are of one version: they have it as a tag, and are purged when another one is seen.
If that happens during a response, nginx notices it by the ETag, and closes the connection.
"""

import hashlib
import os
import re
import shutil
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote_to_bytes

from edge.cache.purge import Purge
from edge.http.body import LargeBody
from edge.http.ranges import may_grow
from edge.http.request import Request
from edge.http.response import Response, StoredResponse, text_response
from edge.nginx.cache_state import NginxCacheState
from edge.nginx.keys import SLICE
from edge.nginx.purger import Purger

FILES_MAX = 16_384  # marker files in the shared folder
_SLICE_RANGE = re.compile(r"bytes=\d+-\d+", re.ASCII)
_PURGE_WAIT_S = 2.0


def version_tag(stored: StoredResponse | None) -> str:
    """The tag of the slices of an object; empty if nginx cannot store it in slices."""
    body = stored.body if stored else None
    if not (stored and isinstance(body, LargeBody) and body.validator) or may_grow(stored):
        return ""
    text = f"{body.size} {body.validator}".encode(errors="surrogateescape")
    return f"edge-version-{hashlib.sha256(text).hexdigest()[:16]}"


def slice_variant(request: Request) -> str:
    """The variant in the key of nginx's request for a slice; empty if it names none."""
    wanted = request.headers.get("Range", "")
    return f"{SLICE}:{wanted}" if _SLICE_RANGE.fullmatch(wanted) else ""


def ask_again(request: Request) -> Response:
    """The response for a slice of an object that has none any more."""
    name = request.raw_path.rpartition("/")[2]
    return text_response(307, "", {"Location": f"./{name}?{request.query}".removesuffix("?")})


@dataclass(eq=False, repr=False)
class LargeFiles:
    """What nginx knows of large objects. Without a file for one, its ranges only take the longer way."""

    nginx: NginxCacheState  # state of nginx's cache
    purger: Purger  # of that cache

    def __post_init__(self) -> None:
        self._root = self.nginx.folder.large
        self._targets: dict[str, None] = {}  # that have a file, the oldest first

    def clear(self) -> None:
        """Remove the files of earlier processes. It blocks."""
        shutil.rmtree(self._root, ignore_errors=True)

    async def add(self, target: str, tag: str) -> None:
        """Tell nginx of a large object, and remove the slices that it has of another version."""
        if target not in self._targets and "?" not in target:
            self._targets[target] = None
            with suppress(OSError):
                self._file(target).parent.mkdir(parents=True, exist_ok=True)
                self._file(target).touch(0o600)
            if len(self._targets) > FILES_MAX:
                self.remove(next(iter(self._targets)))
        purge = Purge("url", target)
        index = self.nginx.index
        first = next((key for key in index.find(purge) if key.startswith((f"{target}#", f"{target}?#"))), "")
        if (entry := index.peek(first)) and tag not in entry.tags:
            self.purger.start(purge)
            await self.purger.wait_until_idle(_PURGE_WAIT_S)

    def remove(self, target: str) -> None:
        """Let nginx ask for the whole object again."""
        self._targets.pop(target, None)
        with suppress(OSError):
            (file := self._file(target)).unlink()
            for folder in file.relative_to(self._root).parents:
                (self._root / folder).rmdir()

    def _file(self, target: str) -> Path:
        return self._root / os.fsdecode(unquote_to_bytes(target)).lstrip("/")
