"""The keys for private S3 buckets: the file of `s3_keys_file`, or else AWS's environment variables.

The file has the same names as the variables, in any case, so one profile of `~/.aws/credentials` is valid as well.
So is the output of `aws configure export-credentials`, in any of its formats.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

import msgspec

from edge.model import ConfigError

FIELD = "s3_keys_file"
_KEY_ID = "AWS_ACCESS_KEY_ID"
_SECRET = "AWS_SECRET_ACCESS_KEY"  # noqa: S105 - only a name
_TOKEN = "AWS_SESSION_TOKEN"  # noqa: S105 - only a name
_REGIONS = ("AWS_REGION", "AWS_DEFAULT_REGION", "REGION")  # the first one counts; the last is only for files
_VALUES = {
    _KEY_ID: re.compile(r"[A-Za-z0-9._:@+=-]{1,256}"),
    _SECRET: re.compile(r"[!#-&(-~]{1,1024}"),  # printable ASCII without spaces and quotes
    _TOKEN: re.compile(r"[!#-&(-~]{1,16384}"),
    "AWS_CREDENTIAL_EXPIRATION": re.compile(".*"),  # not used
    **dict.fromkeys(_REGIONS, re.compile(r"[A-Za-z0-9_-]{1,63}")),
}
_LINE = re.compile(r"""(?:export\s+|set\s+|\$Env:)?(\w+)\s*=\s*(["']?)(.*)\2""", re.ASCII)
_IN_JSON = {"AccessKeyId": _KEY_ID, "SecretAccessKey": _SECRET, "SessionToken": _TOKEN}
_EXAMPLE = f"use lines such as {_KEY_ID}=…, {_SECRET}=…, {_TOKEN}=… and {_REGIONS[0]}=…"


@dataclass(frozen=True, slots=True)
class S3Keys:
    """What signs requests to buckets."""

    key_id: str = field(repr=False)
    secret: str = field(repr=False)
    session_token: str = field(default="", repr=False)  # only temporary keys have one
    region: str = ""  # for origins whose host name has none


def parse_s3_keys(text: str, where: str) -> S3Keys:
    """The keys in a text with one `NAME=value` per line. Empty lines, comments and one `[profile]` are ignored.

    Raises:
        ConfigError: a line is invalid or missing. The message has its number, but not its text, which may be secret.
    """
    if text.lstrip().startswith("{"):
        return _parse_json(text, where)
    values: dict[str, str] = {}
    may_name_profile = True
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line.startswith(("#", ";")):
            continue
        place = f"{where}:{number}"
        match = _LINE.fullmatch(line)
        if line.startswith("[") and line.endswith("]"):
            if not may_name_profile:
                raise ConfigError(place, "begins a second profile", "keep only the keys for the bucket")
        elif not match or (name := match[1].upper()) not in _VALUES:
            raise ConfigError(place, "is not a key or a region", _EXAMPLE)
        elif name in values:
            raise ConfigError(place, f"{name} is given twice", "remove one of them")
        else:
            values[name] = _checked(name, match[3], place)
        may_name_profile = False
    return _keys_of(values, where, _EXAMPLE)


def s3_keys_in(environ: Mapping[str, str]) -> S3Keys:
    """The keys in environment variables.

    Raises:
        ConfigError: a variable is invalid or missing.
    """
    given = {name: environ.get(name, "").strip() for name in _VALUES if name.startswith("AWS_")}
    values = {name: _checked(name, value, "environment") for name, value in given.items()}
    hint = f"an origin is a bucket, so set {_KEY_ID} and {_SECRET}, or name a file in {FIELD}"
    return _keys_of(values, "environment", hint)


def _parse_json(text: str, where: str) -> S3Keys:
    hint = "use the whole output of `aws configure export-credentials`"
    try:
        found = msgspec.json.decode(text, type=dict[str, str | int | None])
    except msgspec.DecodeError, UnicodeError:
        raise ConfigError(where, "is not JSON with keys", hint) from None
    values = {name: _checked(name, str(found.get(key) or ""), where) for key, name in _IN_JSON.items()}
    return _keys_of(values, where, hint)


def _checked(name: str, value: str, place: str) -> str:
    if value and not _VALUES[name].fullmatch(value):
        raise ConfigError(
            place, f"{name} has invalid characters or is too long", "copy it again, without anything after it"
        )
    return value


def _keys_of(values: Mapping[str, str], where: str, hint: str) -> S3Keys:
    for name in (_KEY_ID, _SECRET):
        if not values.get(name):
            raise ConfigError(where, f"{name} is missing", hint)
    region = next(filter(None, map(values.get, _REGIONS)), "")
    return S3Keys(values[_KEY_ID], values[_SECRET], values.get(_TOKEN, ""), region)
