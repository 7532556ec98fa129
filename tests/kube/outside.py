"""Programs on the machine of the tests: origins that every zone reaches, and viewers that use public names."""

import json
import shutil
import signal
import socket
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from edge.demo.reserved_ports import reserve_ports
from helm.render import ROOT
from kube.commands import get, until
from players.mediamtx import ENCODER, SETTINGS
from programs import ENVIRONMENT, Process

START_S = 90
NICE = -15  # weighs as much as 28 other programs
LOW_LATENCY_PATH = "/low/index.m3u8"


def local_address():
    """The address of this process that the cluster reaches."""
    addresses = get("nodes")[0]["status"]["addresses"]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        sock.connect((next(one["address"] for one in addresses if one["type"] == "InternalIP"), 9))
        return sock.getsockname()[0]


@contextmanager
def running(name, folder, *command, hosts=None):
    """A `Process` for the time of the block. `hosts` has the address of each name that it can resolve.

    It stands for another machine, so it gets the processor before the cluster does. Otherwise viewers stall whenever
    Helm runs or a pod starts, because their own process does not read the responses.
    """
    if hosts:
        file = folder / f"{name}.hosts"
        file.write_text("".join(f"{address} {host}\n" for host, address in hosts.items()))
        script = 'mount --bind "$0" /etc/hosts && exec "$@"'
        command = ("unshare", "--mount", "sh", "-c", script, file, *command)
    command = ("nice", f"-n{NICE}", *command)
    process = Process(name, folder, *command, cwd=folder, env=ENVIRONMENT, start_new_session=True)
    try:
        with suppress(FileNotFoundError):  # Linux may divide the processor among sessions first
            Path(f"/proc/{process.popen.pid}/autogroup").write_text(str(NICE))
        yield process
    finally:
        process.kill()


@contextmanager
def live_origin(folder):
    """The URL of `edge origin`, without the renditions that would take most of a small machine."""
    media = shutil.copytree(ROOT / "edge/demo/origin/media", folder / "media")
    index = json.loads((media / "tracks.json").read_text())
    index["tracks"] = [one for one in index["tracks"] if one.get("height", 0) <= 360]
    (media / "tracks.json").write_text(json.dumps(index))
    address = f"{local_address()}:{reserve_ports(1)[0]}"
    with running(
        "origin", folder, sys.executable, "-m", "edge", "origin", f"--bind={address}", "--media=media"
    ):
        yield f"http://{address}"


@contextmanager
def low_latency_origin(folder):
    """The URL of a MediaMTX with a stream at `LOW_LATENCY_PATH`."""
    rtmp, hls = reserve_ports(2)
    address = f"{local_address()}:{hls}"
    settings = SETTINGS.format(rtmp, hls, "true").replace("live:", "low:")
    (folder / "mediamtx.yml").write_text(settings.replace(f"127.0.0.1:{hls}", address))
    with running("mediamtx", folder, "mediamtx", "mediamtx.yml") as server:
        until(lambda: "[HLS] listener opened" in server.output, START_S, "MediaMTX runs")
        with running("encoder", folder, *ENCODER.split(), f"rtmp://127.0.0.1:{rtmp}/low"):
            yield f"http://{address}"


class Audience(ExitStack):
    """Starts viewers, and ends them with the block. They find the public names in `hosts`."""

    def __init__(self, folder, hosts, ca_file):
        super().__init__()
        folder.mkdir()
        self._folder, self._hosts, self._ca_file = folder, hosts, ca_file

    def _start(self, name, *command):
        return self.enter_context(running(name, self._folder, *command, hosts=self._hosts))

    def load_test(self, url, numbers, *options, address_of="198.51.100.{}".format):
        """One viewer for each number, with its own address. The result stops them, and gives the report.

        `options` may have more URLs, over which the viewers are spread.
        """
        name = f"viewers-{numbers[0]}"
        (self._folder / f"{name}.txt").write_text("".join(f"{address_of(number)}\n" for number in numbers))
        command = [sys.executable, "-m", "edge", "loadtest", url, f"--viewers={len(numbers)}"]
        command += ["--duration=30m", f"--ca-file={self._ca_file}", "--cmcd=off", "--workers=1", "--no-page"]
        command += [f"--tokens={name}.txt", "--header=X-Forwarded-For: {token}", f"--out={name}"]
        process = self._start(name, *command, *options)

        def report():
            assert process.running, process.output
            process.popen.send_signal(signal.SIGINT)
            process.popen.wait(60)
            return json.loads((self._folder / name / "report.json").read_text())

        return report

    def ffmpeg(self, url, *options):
        """The result gives the seconds that it has played, without a failed request."""
        command = ["ffmpeg", "-nostats", "-loglevel", "warning", "-progress", "pipe:1", *options, "-i", url]
        process = self._start("ffmpeg", *command, "-map", "0:p:0", "-c", "copy", "-f", "null", "-")

        def played_s():
            assert "HTTP error" not in process.output, process.output[-2000:]
            times = [line.partition("out_time_us=")[2] for line in process.output.splitlines()]
            return max((int(one) / 1e6 for one in times if one.isdigit()), default=0)

        return played_s

    def hls_js(self, url):
        """The result gives its latest state (hls_js.py), or None before it plays."""
        process = self._start("hls.js", sys.executable, "-m", "kube.hls_js", url)

        @self.callback
        def stop():
            assert process.stop() == 0, process.output[-2000:]

        def state():
            assert process.running, process.output[-2000:]
            lines = process.output.split("\n")[:-1]
            return json.loads(lines[-1]) if lines else None

        return state
