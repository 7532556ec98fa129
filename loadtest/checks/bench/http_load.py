"""Request rates of HTTP servers, measured with wrk."""

import re
import shutil
import statistics
import subprocess
from pathlib import Path

from edge.model import ConfigError

PAIRS = 7
_CONNECTIONS = 64
_SECONDS = 2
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


def run_wrk(url: str, *options: str) -> str:
    """The output of wrk; raises RuntimeError if a request failed or got an error status."""
    if shutil.which("wrk") is None:
        raise ConfigError("wrk", "is not installed", "apt-get install wrk")
    command = ["wrk", "-t1", *options]
    output = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    if _ERRORS.search(output):
        raise RuntimeError(f"{url}: {output}")
    return output


def _measure_rate(url: str, script: Path | None) -> float:
    """Responses a second at full load."""
    options = ["-s", str(script)] if script else []
    output = run_wrk(url, f"-c{_CONNECTIONS}", f"-d{_SECONDS}s", *options, url)
    rate = _RATE.search(output)
    if rate is None:
        raise RuntimeError(f"{url}: {output}")
    return float(rate[1])
