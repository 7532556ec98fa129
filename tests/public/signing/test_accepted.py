"""Which tokens are written into playlists."""

import time

import pytest

from edge.public.signing.accepted import AcceptedToken
from edge.public.signing.verifier import TokenVerifier
from public.signing.signer import Signer


@pytest.mark.parametrize(
    ("suffix", "in_query", "is_written"),
    [("", True, True), ("", False, False), ("=", True, False), ('"\n#', True, False)],
    ids=["from the query", "from a cookie", "with padding", "with a quote and a line end"],
)
def test_only_a_plain_token_from_the_query_is_written(tmp_path, suffix, in_query, is_written):
    signer = Signer(tmp_path)
    verifier = TokenVerifier(str(signer.file), "signing.keys_file", signer.config(), time.time)
    verifier.read_keys()
    token = signer.token()
    accepted = AcceptedToken(token + suffix, verifier.verify(token), "/live/a.m3u8", verifier, in_query, "")
    assert accepted.for_uris() == (token if is_written else "")
