"""The function in docs/other-cdns.md, run by Node.js behind a mock of CloudFront."""

import json
import re
import subprocess
import time
from pathlib import Path
from urllib.parse import urljoin

import playwright
import pytest

from edge.config.cdns import Cdn
from edge.public.routing.cdn_tokens import create_signer
from public.signing.signer import Signer
from wait import PATIENCE_S

pytestmark = pytest.mark.integration

CDN = "https://d111111abcdef8.cloudfront.net"
NODE_JS = Path(playwright.__file__).with_name("driver") / "node"
RECIPE = Path(__file__).parents[3] / "docs" / "other-cdns.md"


def mock_cloudfront(secret, urls):
    """For each URL, the status that the function answers with, or the path that goes to the cache."""
    [code] = re.findall(r"```js\n(.*?)```", RECIPE.read_text().partition("### CloudFront")[2], re.DOTALL)
    paths = json.dumps([url.removeprefix(CDN).partition("?")[0] for url in urls])
    calls = f"{paths}.map((uri) => handler({{request: {{uri}}}})).map((one) => one.statusCode ?? one.uri)"
    program = f"{code.replace('SECRET', secret)}console.log(JSON.stringify({calls}));"
    command = [NODE_JS, "--input-type=module"]
    return json.loads(subprocess.check_output(command, input=program, text=True, timeout=PATIENCE_S))


def test_player_gets_all_of_its_folder_and_nothing_else(tmp_path):
    def signed(signer, expires_in_s=60):
        cdn = Cdn(name="a", url=CDN, signing="rfc9246-path", signing_key_file=str(signer.file))
        now = time.time()
        return create_signer(cdn).url(f"{CDN}/live/~a.b/main.m3u8", "lang=hi", now, now + expires_in_s)

    signer = Signer(tmp_path)
    url = signed(signer)
    segment = urljoin(urljoin(url, "v720/live.m3u8"), "7.m4s")
    refused = [
        f"{CDN}/live/~a.b/main.m3u8",
        url.replace("/~a.b;", "/other;"),
        url.replace("/~a.b;", "/~a.b2;"),
        url.replace("/main", "/../other/main"),
        url.replace("/main", "/%2E%2e%2Fother/main"),
        signed(signer, -1),
        signed(Signer(tmp_path, name="other")),
    ]
    answers = mock_cloudfront(signer.jwk["k"], [url, segment, *refused])
    assert answers == ["/live/~a.b/main.m3u8", "/live/~a.b/v720/7.m4s", *[403] * len(refused)]
