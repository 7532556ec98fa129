"""Private S3 buckets as origins: which requests are signed, and what viewers get of the responses.

The keys may allow much more than viewers may have. So only plain requests for one object are signed: without a query,
which could select a listing, permissions or another version, and without fields by which a viewer could do the same.
"""

import logging
import math
import re
import time
from collections.abc import Mapping
from dataclasses import dataclass
from http import HTTPStatus
from urllib.parse import quote, unquote

from msgspec.structs import replace
from multidict import CIMultiDict
from yarl import URL

from edge.cache.upstream.client import parse_url
from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse
from edge.cache.upstream.sigv4 import EMPTY_SHA256, sign
from edge.config.origins import OriginServer
from edge.config.s3_keys import S3Keys

log = logging.getLogger(__name__)

ERROR_MAX_BYTES = 4096  # of an error's body; its code is at the start
VIEWER_FIELDS = ("Origin", "Referer", "User-Agent")  # that CORS rules and policies of buckets may need
_DEFAULT_REGION = "us-east-1"  # most servers without regions accept it
_NAME_MAX_BYTES = 1024
_WARN_AGAIN_S = 60.0
_REGION_IN_HOST = re.compile(r"(?:.*\.)?s3(?:-fips)?[.-](?:dualstack\.)?([a-z]{2}(?:-[a-z]+)+-[0-9]+)\.")
_CODE = re.compile(rb"<Code>(\w{1,64})</Code>")
_PRIVATE_PREFIXES = ("x-amz-", "x-goog-", "x-guploader-", "x-minio-", "x-seaweed", "seaweed-")
_TEXT = {"Content-Type": "text/plain; charset=utf-8"}
_OF_ERRORS = ("Date", "Retry-After")  # the fields that viewers get
_WRONG_REGION = "use the URL of the bucket's region, or set AWS_REGION with the keys"
# Errors that are not about one object, and what to do. AccessDenied is also the answer for a missing object.
_REMEDIES = {
    **dict.fromkeys(("InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken"), "check the keys"),
    **dict.fromkeys(("ExpiredToken", "TokenRefreshRequired"), "renew the keys"),
    **dict.fromkeys(("AuthorizationHeaderMalformed", "IllegalLocationConstraintException"), _WRONG_REGION),
    **dict.fromkeys(("NoSuchBucket", "InvalidBucketName", "AllAccessDisabled"), "check the bucket's name"),
    "RequestTimeTooSkewed": "set this machine's clock",
}


@dataclass(slots=True)
class BucketKeys:
    """The keys for the buckets of a service. They are replaced when their file changes."""

    current: S3Keys | None = None


def object_name(path: str) -> str | None:
    """The name of the object at a raw path; None if the path may mean anything else.

    Some servers read `/a//b` and `/a%2Fb` as `/a/b`, which would bypass the rules for `/a/`.
    """
    try:
        first, *segments = (unquote(segment, errors="strict") for segment in path.split("/"))
    except UnicodeDecodeError:
        return None
    if first or not segments or any(segment in ("", ".", "..") or "/" in segment for segment in segments):
        return None
    name = "/".join(segments)
    return name if len(name.encode()) <= _NAME_MAX_BYTES else None


def missing_object() -> UpstreamResponse:
    """The response for a path that names no object."""
    return UpstreamResponse(404, CIMultiDict(_TEXT), b"Not Found\n")


class Bucket:
    """One origin that is a bucket. Requests name `host`, or the host of its URL if that is empty."""

    def __init__(self, server: OriginServer, host: str, keys: BucketKeys) -> None:
        self._server = server
        self._keys = keys
        self._host = host or URL(server.url).host_port_subcomponent or ""
        is_in_host = self._host.lower().startswith((f"{server.bucket}.s3.", f"{server.bucket}.s3-"))
        self._prefix = "/" if is_in_host else f"/{server.bucket}/"
        self._region = match[1] if (match := _REGION_IN_HOST.match(self._host.lower())) else ""
        self._warn_at = -math.inf

    def request(self, name: str, fields: Mapping[str, str]) -> tuple[URL, dict[str, str]]:
        """URL and fields of a signed request for an object, with further `fields`.

        Raises:
            UpstreamError: there are no keys.
        """
        if (keys := self._keys.current) is None:
            raise UpstreamError(Failure.BUCKET_REFUSED)
        path = self._prefix + quote(name)
        signed = {field: value for field, value in fields.items() if field.startswith("X-Amz-")}
        signed |= {"Host": self._host, "X-Amz-Content-Sha256": EMPTY_SHA256}
        signed = sign(path, signed, keys, time.time(), region=self._region or keys.region or _DEFAULT_REGION)
        return parse_url(self._server.url + path), {**fields, **signed}

    def check(self, status: int, body: bytes) -> None:
        """Check that a response is about the object. Redirects are not: they lead to other hosts.

        Raises:
            UpstreamError: the bucket would answer so for every object.
        """
        if status < 300 or status == 304:
            return
        code = match[1].decode() if (match := _CODE.search(body, 0, ERROR_MAX_BYTES)) else ""
        if status >= 400 and status != 401 and code not in _REMEDIES:
            return
        if (now := time.monotonic()) >= self._warn_at:
            self._warn_at = now + _WARN_AGAIN_S
            log.warning(
                "bucket %s at %s refuses requests (%s): %s",
                *(self._server.bucket, self._server.name, code if code in _REMEDIES else f"status {status}"),
                _REMEDIES.get(code, _WRONG_REGION if status < 400 else "check the keys"),
            )
        raise UpstreamError(Failure.BUCKET_REFUSED)

    def for_viewers(self, response: UpstreamResponse) -> UpstreamResponse:
        """The response without the server's own fields and error texts, which name the bucket and the key.

        Raises:
            UpstreamError: see `check`.
        """
        status = response.status
        headers = response.headers
        self.check(status, response.body if isinstance(response.body, bytes) else b"")
        if status >= 400:
            kept = {name: headers[name] for name in _OF_ERRORS if name in headers}
            text = next((known.phrase for known in HTTPStatus if known == status), "Error")
            return replace(response, headers=CIMultiDict(kept | _TEXT), body=f"{text}\n".encode())
        public = (pair for pair in headers.items() if not pair[0].lower().startswith(_PRIVATE_PREFIXES))
        return replace(response, headers=CIMultiDict(public))
