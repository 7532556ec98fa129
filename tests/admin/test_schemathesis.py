"""Schemathesis checks that the admin port of a running node behaves as its OpenAPI document says.

`SCHEMATHESIS_S=600 TEST_SEED=7 make integration ARGS=tests/admin/test_schemathesis.py` runs other requests.
"""

import asyncio
import os
import sys

import pytest

pytestmark = [pytest.mark.nightly, pytest.mark.integration]

SECONDS = int(os.environ.get("SCHEMATHESIS_S", "0"))
# By default the number of requests is fixed, so that a busy machine checks as much as an idle one.
LIMIT = f"--max-time={SECONDS}" if SECONDS else "--max-examples=2"
SEED = int(os.environ.get("TEST_SEED", "1"))
PATIENCE_S = 600  # only for a run that hangs
TOKEN = "an-operator-s-long-token"
OPTIONS = (
    LIMIT, f"--seed={SEED}", "--request-timeout=5", "--max-failures=20",
    "--phases=coverage,fuzzing", "--exclude-path-regex=stream", "--suppress-health-check=all", "--warnings=off",
    # A value can fit the schema and still be refused, such as a zone without members or a time in the past.
    "--exclude-checks=positive_data_acceptance",
    "-H", f"Authorization: Bearer {TOKEN}",
)  # fmt: skip


@pytest.mark.timeout(SECONDS + 2 * PATIENCE_S)
async def test_responses_match_the_openapi_document(running, tmp_path, caplog):
    (tmp_path / "token").write_text(TOKEN)
    limits = {"admin__writes_per_s": "10000", "admin__writes_burst": "100000"}
    node = await running.start("pune", admin__token_file=str(tmp_path / "token"), **limits)
    url = f"{node.member.admin}/v1/openapi.json"
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "schemathesis.cli", "run", url, *OPTIONS),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        cwd=tmp_path,
    )
    try:
        output, _ = await asyncio.wait_for(process.communicate(), SECONDS + PATIENCE_S)
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode == 0, output.decode()
    assert node._admin.authorizer.counters.answers["2xx"] > 5, output.decode()
    assert not [one.getMessage() for one in caplog.records if one.exc_info]
