"""Runs `edge demo` as a user does."""

import re
import sys
from contextlib import suppress
from pathlib import Path

from programs import Process, has_ended
from wait import PATIENCE_S


class Demo(Process):
    """`edge demo` with few viewers."""

    url = ""  # of the live page

    def __init__(self, folder, name="demo", viewers=40):
        command = (sys.executable, "-m", "edge", "demo", f"--viewers={viewers}", "--arrive-s=1")
        super().__init__(name, folder, *command, start_new_session=True)  # as if it had its own terminal

    async def wait_until_running(self):
        """Wait until all nodes are running, and read the URL of the live page."""
        await self.wait_for_output("eight cities started")
        self.url = re.search(r"live page +(http://\S+)", self.output)[1]
        self._raise_processor_share()

    def _raise_processor_share(self):
        """Give the demo's eleven processes about the share of nine others. It needs root.

        Linux may divide a busy processor among sessions first, and the demo is one session. With a single share its
        nodes run so late that they start their probes again and again, and detect no fault.
        """
        with suppress(OSError):
            Path(f"/proc/{self.popen.pid}/autogroup").write_text("-10")

    def children(self):
        return self.popen.children(recursive=True)

    def end(self, number):
        """Send a signal, which must end the demo and all its processes in good order."""
        children = self.children()
        assert len(children) == 11  # eight nodes, two origins, the viewers
        self.popen.send_signal(number)
        assert self.popen.wait(PATIENCE_S) == 0
        assert all(map(has_ended, children))
        assert self.output.endswith("all processes have stopped\n")
        assert "Traceback" not in self.output


async def press_fault(page, fault):
    button = f'#faults button[data-fault="{fault}"]'
    await page.click(button)
    await page.wait_for_selector(f"{button}[aria-pressed=true]")
