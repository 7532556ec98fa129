"""`edge doctor`: its output and exit status. tests/doctor has the diagnoses."""

import orjson
import pytest

from doctor.streams import HLS, Streams, closed_url
from programs import run_edge


async def test_healthy_node_with_a_certificate_of_an_own_authority(running, origin, authority):
    Streams(origin).is_live = False
    cert, key = authority.sign("pune", "127.0.0.1")
    node = await running.start("pune", public__tls_cert_file=str(cert), public__tls_key_file=str(key))
    result = await run_edge(
        "doctor", node.member.public + HLS, "--admin", node.member.admin, "--ca", str(authority.ca_file)
    )
    assert result.exit_code == 0, result.output
    assert "ok       playback     Played 2 renditions of recorded HLS.\n" in result.output
    assert result.output.endswith("\nno problems, no warnings\n")


async def test_problems_as_json_without_the_token():
    base = closed_url()
    result = await run_edge(
        "doctor", f"{base}/a.m3u8;URISigningPackage=secret?key=secret", "--admin", base, "-o", "json"
    )
    data = orjson.loads(result.output)
    assert (result.exit_code, data["url"], data["problems"]) == (1, f"{base}/a.m3u8", 2)
    assert [(one["level"], one["topic"]) for one in data["findings"]] == [
        ("problem", "addresses"),
        ("problem", "cluster"),
    ]
    assert "secret" not in result.output


@pytest.mark.parametrize(
    "arguments",
    [
        ["/live/main.m3u8?secret"],
        ["http://[secret"],
        ["http://127.0.0.1:99999/"],
        ["http://user:secret@127.0.0.1:1/"],
        ["http://127.0.0.1:1/", "--site", "www"],
        ["http://127.0.0.1:1/", "--header", "secret"],
        ["http://127.0.0.1:1/", "--ca", "/missing"],
    ],
)
async def test_wrong_arguments(arguments):
    result = await run_edge("doctor", *arguments, "--admin", closed_url())
    assert (result.exit_code, result.output[:6]) == (2, "edge: ")
    assert "secret" not in result.output
