"""`serve.viewers.paid`: what countries, revocations and the access log add to the cost of signed viewers."""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from loadtest.bench.rows import Row, rows_about
from loadtest.bench.viewers.costs import Audience, Cost, measure
from loadtest.bench.viewers.nodes import LIVE, node_server, paced_origin, signing

_KBPS = 64
_REVOKED = 100_000
_SERVICE = f'[[services]]\nname = "match"\npaths = ["{LIVE.rpartition("/")[0]}/"]\nsigning = true\n'


def paid() -> Iterator[Row]:
    """Viewers at /v1/route, signed and steered; without and with all that a paid match needs."""
    with (
        paced_origin(_KBPS) as origin,
        signing() as (keys, signed_url),
        tempfile.TemporaryDirectory() as name,
    ):
        folder = Path(name)
        (services := folder / "services.toml").write_text(_SERVICE)
        settings = {
            "signing.keys_file": keys["signing.keys_file"],
            "steering.enabled": "true",
            "cache.services_file": str(services),
        }
        # Long enough for the work that nodes and nginx repeat once a minute.
        audience = Audience(lambda server: signed_url(server).replace(LIVE, f"/v1/route{LIVE}"), 2000, 60)
        with node_server(origin, settings) as server:
            before = measure(server, audience)
        services.write_text(f'{_SERVICE}allow = ["IN"]\n')
        settings |= {"routing.geoip_files": _database(folder), "log.access_path": str(folder / "log")}
        with node_server(origin, settings) as server:
            _revoke(server.admin_url, folder / "revoked")
            after = measure(server, audience)
            time.sleep(1)  # for the last lines
        with (folder / "log").open() as log:
            lines = sum(json.loads(line)["viewer"] != "127.0.0.1" for line in log)
    yield from rows_about(
        f"2,000 signed viewers with countries, {_REVOKED:,} revocations and an access log",
        "serve.viewers.paid",
        (
            "main",
            "time of the main process over that without",
            _main_us(after) / _main_us(before),
            "times",
            1.15,
        ),
        ("ratio", "time of all processes over that without", after.all_us / before.all_us, "times"),
        ("time", "time of all processes for each", after.all_us, "µs/s"),
        ("workers", "time of the workers for each", after.workers_us, "µs/s"),
        ("requests", "requests", after.requests, ""),
        ("lines", "lines in the log", lines, ""),
    )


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


def _revoke(admin_url: str, file: Path) -> None:
    file.write_text("".join(f"{number}\n" for number in range(_REVOKED)))
    command = ["revoke", "subscriber", "--from", str(file), "--wait", "60", "--admin", admin_url]
    subprocess.run([sys.executable, "-m", "edge", *command], check=True, stdout=subprocess.DEVNULL)
