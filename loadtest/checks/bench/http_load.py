"""Request rates and latencies of HTTP servers, measured with wrk and h2load."""

import re
import shutil
import statistics
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

import psutil

from edge.model import ConfigError

PAIRS = 7
_CONNECTIONS = 64
_OPEN_CONNECTIONS = 32  # all send in the same millisecond: h2load has one clock for all of them
_SECONDS = 2
_REQUESTS = 5000  # of one measurement of processor time
_RATE = re.compile(r"Requests/sec:\s+([\d.]+)")
_ERRORS = re.compile(r"Non-2xx or 3xx responses: (\d+)|Socket errors: .*")


def compare_rates(url: str, baseline_url: str, script: Path | None = None) -> tuple[float, float]:
    """Medians of interleaved pairs: the rate of `url` over that of the baseline, and its rate a second.

    A wrk `script` in Lua may vary the requests.
    """
    for one in (url, baseline_url):
        _measure_rate(one, script)
    pairs = [(_measure_rate(url, script), _measure_rate(baseline_url, script)) for _ in range(PAIRS)]
    return statistics.median(a / b for a, b in pairs), statistics.median(a for a, _ in pairs)


def processor_times_s(servers: Sequence[tuple[str, int]], *options: str) -> list[tuple[float, ...]]:
    """Processor time that each server needs for a request, in interleaved rounds.

    Unlike rates, these figures hardly depend on what else the machine does.

    Args:
        servers: URL of each server, and id of its main process, of which one child process does the work.
        options: of h2load, which uses HTTP/2 with TLS unless there is `--h1`.
    """
    _require("h2load", "nghttp2-client")
    workers = []
    for url, pid in servers:
        _run_h2load(url, options)
        workers.append(max(psutil.Process(pid).children(), key=_used_s))
    rounds = []
    for _ in range(PAIRS):
        times_s = []
        for (url, _), worker in zip(servers, workers, strict=True):
            before_s = _used_s(worker)
            _run_h2load(url, options)
            times_s.append((_used_s(worker) - before_s) / _REQUESTS)
        rounds.append(tuple(times_s))
    return rounds


def run_wrk(url: str, *options: str) -> str:
    """The output of wrk; raises RuntimeError if a request failed or got an error status."""
    _require("wrk", "wrk")
    command = ["wrk", "-t1", *options]
    output = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    if _ERRORS.search(output):
        raise RuntimeError(f"{url}: {output}")
    return output


def p95_latency_s(url: str, rate: float, seconds: int) -> float:
    """The 95th percentile of the response time when requests are sent at a fixed rate, however long answers take.

    Raises RuntimeError if a request failed or the rate was not reached.
    """
    _require("h2load", "nghttp2-client")
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder) / "log"
        command = ["h2load", "--h1", f"-c{_OPEN_CONNECTIONS}", "-t1", f"-D{seconds}", "--warm-up-time=1"]
        command += [f"--rps={rate / _OPEN_CONNECTIONS:.3f}", f"--log-file={log}", url]
        output = subprocess.run(command, capture_output=True, text=True, timeout=seconds + 60, check=True)
        requests = [line.split("\t") for line in log.read_text().splitlines()]
    times_us = sorted(int(micros) for _, status, micros in requests if status.startswith(("2", "3")))
    if len(times_us) < len(requests) or len(times_us) < 0.9 * rate * seconds:
        counts = f"{len(times_us)} of {len(requests)} requests succeeded at {rate:.0f} a second"
        raise RuntimeError(f"{counts}: {output.stdout}")
    return times_us[int(0.95 * len(times_us))] / 1e6


def _measure_rate(url: str, script: Path | None) -> float:
    """Responses a second at full load."""
    options = ["-s", str(script)] if script else []
    output = run_wrk(url, f"-c{_CONNECTIONS}", f"-d{_SECONDS}s", *options, url)
    rate = _RATE.search(output)
    if rate is None:
        raise RuntimeError(f"{url}: {output}")
    return float(rate[1])


def _used_s(process: psutil.Process) -> float:
    """Processor time so far; psutil has it only in steps of 10 ms."""
    return int(Path(f"/proc/{process.pid}/schedstat").read_text().split()[0]) / 1e9


def _run_h2load(url: str, options: Sequence[str]) -> None:
    command = ["h2load", "-t1", f"-c{_CONNECTIONS}", f"-n{_REQUESTS}", *options, url]
    output = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    if f"{_REQUESTS} succeeded" not in output:
        raise RuntimeError(f"{url}: {output}")


def _require(program: str, package: str) -> None:
    if shutil.which(program) is None:
        raise ConfigError(program, "is not installed", f"apt-get install {package}")
