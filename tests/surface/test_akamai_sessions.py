"""A session that outlasts its short Akamai token goes on at nodes of both versions, and both can revoke it."""

import time

import pytest

from loadtest.load.nodes.program import flags_of
from public.signing.logins import Akamai
from surface.orders import order
from surface.processes import get, node, until, until_joined
from surface.sessions import SETTINGS, begin, plays, without_route

pytestmark = [pytest.mark.integration, pytest.mark.nightly]


def test_sessions_go_both_ways(released, origin_url, tmp_path):
    login, file = Akamai(tmp_path), tmp_path / "services.toml"
    file.write_text(f'[[services]]\nname = "tv"\npaths = ["/akamai/"]\n{login.rules}signing_session_s = 600')
    own = {"cache__origin": origin_url, "cache__services_file": file, "signing__leeway_s": 0}
    flags = flags_of(SETTINGS | own)
    with node("old", *flags, code=released) as old, node("new", *flags, seeds=old.gossip) as new:
        until_joined(old, new)
        for one, other in ((old, new), (new, old)):
            start = f"/akamai/main.m3u8?{login.token('/akamai/*', exp=int(time.time()) + 5)}"
            segment = without_route(begin(one, start)[-1])
            until(lambda: b"expired" in get(other.public, start).body, "the token lasts")  # noqa: B023
            assert plays(segment, get(other.public, segment))
            order(other, "revocations", {"tokens": [segment]}, by=(old, new))
            assert b"revoked" in get(one.public, segment).body
