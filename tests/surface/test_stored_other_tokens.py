"""Sessions that a release has begun with tokens of other CDNs go on at today's node. See `store.py`."""

import re
import shutil
import time

import pytest

from http_client import Viewer
from surface.origin import PLAYLISTS
from surface.releases import STORED, read_stored, with_stored
from surface.sessions import OTHER_FORMATS, forgeries, plays, with_other_tokens
from virtual_time import CLOCK

pytestmark = [
    pytest.mark.parametrize("release", with_stored("other-tokens")),
    pytest.mark.parametrize("form", OTHER_FORMATS),
]


@pytest.fixture
async def sessions(release):
    """By name, the targets that a player requests. The clock is set to the time of the revocations."""
    stored = read_stored(release, "other-tokens/sessions.json")
    CLOCK._epoch += round(stored["time"] - time.time())
    return stored["sessions"]


@pytest.fixture
async def first(release, form, sessions, running, origin, tmp_path):
    origin.serve(f"/{form}/v240/playlist.m3u8", PLAYLISTS["playlist.m3u8"])
    origin.serve(f"/{form}/v240/7.m4s", f"/{form}/v240/7.m4s 1".encode())
    folder = STORED / release / "other-tokens"
    shutil.copy(folder / "state.db", tmp_path)
    return await running.start("first", node__state_path=str(tmp_path), **with_other_tokens(folder, tmp_path))


def without_seal(target):
    """Then the wrapped token counts."""
    return re.sub(r"(?<=edge-token=)(?:[\w-]*\.){5}", f"{16 * '0'}..{16 * '0'}.0.{22 * 'A'}.", target)


async def test_paths_play_by_their_seals_and_by_their_wrapped_tokens(first, form, sessions, http):
    viewer, verifiers = Viewer(http, first.member.public), first.serving.signing.verifiers
    for target in sessions[form]:
        assert plays(target, await viewer.get(target)), target
    assert verifiers.verified == 0, "the token beside a seal had to be verified"
    segment = without_seal(sessions[form][-1])
    assert plays(segment, await viewer.get(segment))
    assert verifiers.verified == 1


async def test_revoked_and_changed_tokens_are_refused(first, form, sessions, http):
    viewer, revoked = Viewer(http, first.member.public), sessions[f"revoked {form}"][-1]
    for target in (revoked, without_seal(revoked)):
        assert (await viewer.get(target)).body.startswith(b"signed URL: revoked")
    for what, target in forgeries(sessions[form][-1]).items():
        assert (await viewer.get(target)).status == 403, what
