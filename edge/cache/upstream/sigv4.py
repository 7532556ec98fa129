"""AWS Signature Version 4, for GET requests without a query."""

import hashlib
import hmac
import time
from collections.abc import Mapping

from edge.config.s3_keys import S3Keys

EMPTY_SHA256 = hashlib.sha256().hexdigest()
_ALGORITHM = "AWS4-HMAC-SHA256"


def sign(
    path: str, fields: Mapping[str, str], keys: S3Keys, wall_s: float, *, region: str, service: str = "s3"
) -> dict[str, str]:
    """Return `fields`, which must include Host, with those that authenticate the request at the Unix time `wall_s`.

    `path` is as it is sent, with all but unreserved characters and slashes percent-encoded.
    """
    timestamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(wall_s))
    signed = {**fields, "X-Amz-Date": timestamp}
    if keys.session_token:
        signed["X-Amz-Security-Token"] = keys.session_token
    canonical = sorted((name.lower(), " ".join(value.split())) for name, value in signed.items())
    names = ";".join(name for name, _ in canonical)
    lines = [f"{name}:{value}" for name, value in canonical]
    request = "\n".join(("GET", path, "", *lines, "", names, EMPTY_SHA256))
    scope = f"{timestamp[:8]}/{region}/{service}/aws4_request"
    text = "\n".join((_ALGORITHM, timestamp, scope, hashlib.sha256(request.encode()).hexdigest()))
    digest = f"AWS4{keys.secret}".encode()
    for part in (*scope.split("/"), text):
        digest = hmac.digest(digest, part.encode(), "sha256")
    parameters = f"Credential={keys.key_id}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
    return signed | {"Authorization": f"{_ALGORITHM} {parameters}"}
