"""Reads the tokens that nodes derive from that of a viewer."""

import base64
import json
import re
from urllib.parse import parse_qsl, urlsplit

import jwt

from edge.config import TOKEN_FIELD

CDN = "https://cdn.example.com"


def claims_of(token):
    return jwt.decode(token, options={"verify_signature": False})


def read_token(url):
    """Kind, patterns of the allowed paths, and expiry of the token in a URL."""
    query = urlsplit(url).query
    if found := re.search(r"hdnts=exp=(\d+)~acl=([^~]*)", query):
        return "akamai", found[2].split("!"), int(found[1])
    fields = dict(parse_qsl(query))
    if "Policy" in fields:
        [rule] = json.loads(base64.b64decode(fields["Policy"].translate(str.maketrans("-_~", "+=/"))))[
            "Statement"
        ]
        return (
            "cloudfront",
            [rule["Resource"].removeprefix(CDN)],
            rule["Condition"]["DateLessThan"]["AWS:EpochTime"],
        )
    claims = claims_of(fields[TOKEN_FIELD])
    prefix = claims["cdniuc"].removesuffix(".*").replace("\\", "").removeprefix(f"regex:{CDN}")
    return "rfc9246", [f"{prefix}*"], claims["exp"]
