"""A real hls.js at the lowest bitrate, in a Chromium in the first city."""

import asyncio
import json
import time
from pathlib import Path
from typing import Any

from edge.player.access import Access, Ticket
from loadtest.checks.match.deployment import Deployment
from loadtest.checks.match.record import Record
from loadtest.checks.match.topology import CITIES, STREAM_URL
from loadtest.checks.match.wheels import ROOT
from loadtest.load.nodes.program import Program

CHROMIUM = "chromium-headless-shell"
HLS_JS = ROOT / "edge/admin/page/vendor/hls.min.js"
_FLAGS = (
    "--no-sandbox",
    "--disable-gpu",
    "--no-proxy-server",
    "--ignore-certificate-errors",
    "--autoplay-policy=no-user-gesture-required",
    "--window-size=160,90",
    "--enable-logging=stderr",
    "--remote-debugging-port=0",  # keeps it running
)
_MARK = "|state|"
_PAGE = """<video autoplay muted width=160></video>
<script src="{hls_js}"></script>
<script src="{viewer}"></script>
<script>
play("hls.js", {url}, "const player = new Hls(); player.autoLevelCapping = 0;"); // the cheapest to decode
setInterval(() => {{
  console.log("{mark}" + JSON.stringify(state()) + "{mark}");
  resetTotals();
  // A busy machine plays too slowly, and a buffer that grew would hide every fault.
  if (state().buffer_s > 9) video.currentTime += state().buffer_s - 7;
}}, 1000);
</script>
"""
_STANDS_MAX_S = 30.0  # includes the start of Chromium


class Browser:
    """Its stalls and fatal errors go into the record."""

    def __init__(self, deployment: Deployment, record: Record) -> None:
        self.watched_s = 0.0
        self._deployment = deployment
        self._record = record
        self._program: Program | None = None
        self._position_s = 0.0
        self._advanced = time.monotonic()

    def log_in(self, signer: Path) -> None:
        """Begin a new session, with a token from the key in this file."""
        url = Ticket(Access(key_file=str(signer)), 0).url(STREAM_URL)
        page = self._deployment.folder / "player.html"
        viewer = Path(__file__).with_name("viewer.js")
        page.write_text(
            _PAGE.format(hls_js=HLS_JS.as_uri(), viewer=viewer.as_uri(), url=json.dumps(url), mark=_MARK)
        )
        if self._program:
            self._program.kill()
        self._program = self._deployment.start(
            CITIES[0].viewers, "chromium", CHROMIUM, *_FLAGS, page.as_uri()
        )

    async def watch(self) -> None:
        """Follow what the page logs, until this is cancelled."""
        with (self._deployment.out / f"{CITIES[0].viewers.name}.chromium.log").open(errors="replace") as log:
            while True:
                for line in log.readlines():
                    if line.count(_MARK) == 2:
                        self._on_state(json.loads(line.split(_MARK)[1]))
                if time.monotonic() - self._advanced > _STANDS_MAX_S:
                    self._record.add_problem("hls.js in Chromium does not play")
                await asyncio.sleep(1)

    def _on_state(self, state: dict[str, Any]) -> None:
        self._record.period.failed_requests.update(state["errors"])
        self._record.period.stalled_s += state["stalled_s"]
        if state["stalled_s"]:
            self._record.add_problem("hls.js in Chromium stalls")
        if state["fatal"]:
            self._record.add_problem(f"hls.js in Chromium has the fatal error {state['fatal'][0]}")
        if state["position_s"] > self._position_s:
            self._advanced = time.monotonic()
            self.watched_s += 1
        self._position_s = state["position_s"]
