"""`serve.viewers.paid`: the cost of a paid match."""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.viewers.costs import Audience, Cost, Server, measure
from loadtest.checks.bench.viewers.nodes import LIVE, node_server, paced_origin, signing

_KBPS = 64
_REVOKED = 100_000
_SERVICE = f'[[services]]\nname = "match"\npaths = ["{LIVE.rpartition("/")[0]}/"]\nsigning = true\n'
_RULES = (
    'allow = ["IN"]\ncors_sites = ["https://tv.example.com"]\nresponse_headers = ["Timing-Allow-Origin: *"]\n'
)
_ALL = f"countries, sites, {_REVOKED:,} revocations and an access log"


def paid() -> Iterator[Row]:
    """Viewers at /v1/route, signed and steered; without and with all that a paid match needs."""
    with paced_origin(_KBPS) as origin, signing() as (keys, signed_url):
        # Long enough for the work that nodes repeat once a minute.
        audience = Audience(lambda server: routed(signed_url(server)), 100, 60, joins=True)
        before, after, lines = _without_and_with(origin, keys["signing.keys_file"], audience)
    yield from rows_about(
        f"100 new signed sessions a second with {_ALL}",
        "serve.viewers.paid.sessions",
        (
            "main",
            "time of the main process over that without",
            _main_us(after) / _main_us(before),
            "times",
            1.15,
        ),
        ("lines", "requests that the log lacks", abs(lines - after.requests), "requests"),
    )


def routed(url: str) -> str:
    """The URL of `LIVE` at /v1/route."""
    return url.replace(LIVE, f"/v1/route{LIVE}")


@contextmanager
def paid_server(origin: str, keys_file: str, folder: Path, settings: dict[str, str]) -> Iterator[Server]:
    """Run a node with all that a paid match needs. Its access log is `log` in the folder."""
    files = {"routing.geoip_files": _database(folder), "log.access_path": str(folder / "log")}
    with node_server(origin, _settings(keys_file, folder, _SERVICE + _RULES) | files | settings) as server:
        _revoke_many(server.admin_url, folder)
        yield server


def _settings(keys_file: str, folder: Path, service: str) -> dict[str, str]:
    (file := folder / "services.toml").write_text(service)
    return {"signing.keys_file": keys_file, "steering.enabled": "true", "cache.services_file": str(file)}


def _without_and_with(origin: str, keys_file: str, audience: Audience) -> tuple[Cost, Cost, int]:
    """The two costs, and the players' lines in the log."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with node_server(origin, _settings(keys_file, folder, _SERVICE)) as server:
            before = measure(server, audience)
        with paid_server(origin, keys_file, folder, {}) as server:
            after = measure(server, audience)
            time.sleep(1)  # for the last lines
        with (folder / "log").open() as log:
            return before, after, sum(json.loads(line)["viewer"] != "127.0.0.1" for line in log)


def _main_us(cost: Cost) -> float:
    """All its time in a second, because the part for viewers is too small to measure."""
    return cost.idle_main_us + cost.units * cost.main_us


def _database(folder: Path) -> str:
    """A MaxMind DB file in which the players are in India."""
    from mmdb_writer import MMDBWriter  # noqa: PLC0415  (only `make bench` installs these two)
    from netaddr import IPSet  # type: ignore[import-untyped]  # noqa: PLC0415

    writer = MMDBWriter(database_type="Country")
    writer.insert_network(IPSet(["127.0.0.0/8"]), {"country": {"iso_code": "IN"}})
    writer.to_db_file(path := str(folder / "countries.mmdb"))
    return path


def _revoke_many(admin_url: str, folder: Path) -> None:
    (file := folder / "revoked").write_text("".join(f"{number}\n" for number in range(_REVOKED)))
    command = ["revoke", "subscriber", "--from", str(file), "--wait", "60", "--admin", admin_url]
    subprocess.run([sys.executable, "-m", "edge", *command], check=True, stdout=subprocess.DEVNULL)
