"""A signed stream moves to the backup, and stays protected."""

import asyncio

import pytest

from edge.config import TOKEN_FIELD
from edge.config.cache import DEFAULT_ORIGIN
from edge.public.signing.container import claim_for_prefix
from encoders.conftest import origins_of, packagers  # noqa: F401
from encoders.packager import Viewer
from public.signing.signer import Signer
from wait import until


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def settings(packagers, signer):  # noqa: F811
    origins = {"cache__origin": DEFAULT_ORIGIN, "cache__origins": origins_of(*packagers[:2])}
    return origins | {"signing__keys_file": str(signer.file), "signing__required_prefixes": "/dash/"}


@pytest.mark.nightly(but="embedded")
async def test_a_token_holds_for_the_segments_of_the_backup(subject, packagers, signer):  # noqa: F811
    token = signer.token(cdniuc=claim_for_prefix(f"{subject.url}/dash/"))
    viewer = Viewer(lambda target: subject.get(f"{target}?{TOKEN_FIELD}={token}"), "dash")
    async with asyncio.TaskGroup() as group:
        group.create_task(viewer.run())
        await until(lambda: viewer.sources)
        packagers[0].encoders["dash"].freeze()
        await until(lambda: subject.node.streams.moves and viewer.sources[-1] == "b")
        viewer.leave()
    viewer.assert_undisturbed()
    for name in ("main.mpd", f"low/{viewer.end - 1}.m4s"):
        assert (await subject.get(f"/dash/{name}")).status == 403
