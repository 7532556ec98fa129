"""Signatures are those that AWS publishes: in its SigV4 test suite, and in the S3 reference ("GET Object")."""

from datetime import UTC, datetime

import pytest

from edge.cache.upstream.sigv4 import EMPTY_SHA256, sign
from edge.config.s3_keys import S3Keys

TOKEN = "6e86291e8372ff2a2260956d9b8aae1d763fbf315fa00fa31553b73ebf194267"
SUITE = {  # path, fields, session token, signature
    "get-vanilla": ("/", {}, "", "5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31"),
    "get-utf8": ("/%E1%88%B4", {}, "", "8318018e0b0f223aa2bbf98705b62bb787dc9c0e678f255a891fd03141be5d85"),
    "get-space-unnormalized": (
        *("/example%20space/", {}, ""),
        "652487583200325589f1fba4c7e578f72c47cb61beeca81406b39ddec1366741",
    ),
    "get-slashes-unnormalized": (
        *("//example//", {}, ""),
        "87cca117541a147f6df867677d98a7d80dff226d2bfca9e4ffa899665623c7e5",
    ),
    "get-header-value-trim": (
        *("/", {"My-Header2": ' "a   b   c"', "My-Header1": " value1"}, ""),
        "acc3ed3afb60bb290fc8d2dd0098b9911fcaa05412b367055dee359757a9c736",
    ),
    "get-vanilla-with-session-token": (
        *("/", {}, TOKEN),
        "07ec1639c89043aa0e3e2de82b96708f198cceab042d4a97044c66dd9f74e7f8",
    ),
}


@pytest.mark.parametrize("case", SUITE)
def test_case_of_the_test_suite(case):
    path, fields, token, signature = SUITE[case]
    keys = S3Keys("AKIDEXAMPLE", "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY", token)
    wall_s = datetime(2015, 8, 30, 12, 36, tzinfo=UTC).timestamp()
    fields = {"Host": "example.amazonaws.com", **fields}
    signed = sign(path, fields, keys, wall_s, region="us-east-1", service="service")
    assert signed["Authorization"].endswith(f"Signature={signature}")
    assert signed.get("X-Amz-Security-Token", "") == token


def test_example_of_the_s3_reference():
    keys = S3Keys("AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY")
    fields = {
        "Host": "examplebucket.s3.amazonaws.com",
        "Range": "bytes=0-9",
        "X-Amz-Content-Sha256": EMPTY_SHA256,
    }
    wall_s = datetime(2013, 5, 24, tzinfo=UTC).timestamp()
    assert sign("/test.txt", fields, keys, wall_s, region="us-east-1") == fields | {
        "X-Amz-Date": "20130524T000000Z",
        "Authorization": "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request, "
        "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date, "
        "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
    }
