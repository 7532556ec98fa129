"""A real SeaweedFS with private S3 buckets."""

import json
from contextlib import closing, contextmanager, suppress
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote

from edge.demo.reserved_ports import reserve_ports
from programs import Process
from surface.processes import until
from wait import PATIENCE_S

KEY_ID, SECRET = "AKIDOFTHETEST", "a/secret+of=the-test"  # may do everything, in all buckets
# Objects are stored with their metadata, because the first volume would take 15 s.
FLAGS = """-dir=. -ip={0} -ip.bind={0} -master.telemetry=false -master.peers=none
    -filer.maxMB=16 -filer.saveToFilerLimit=16000000 -filer.localSocket=filer.sock
    -s3 -s3.config=s3.json -s3.port.iceberg=0 -s3.localSocket=s3.sock"""


def status_of(host, port, path, method="GET", content=None):
    """The status of an unsigned request; 0 without a connection."""
    with suppress(OSError), closing(HTTPConnection(host, port, timeout=PATIENCE_S)) as connection:
        connection.request(method, quote(path), content, {"Content-Type": "video/mp4"})
        return connection.getresponse().status
    return 0


@contextmanager
def run_s3(folder, objects, host="127.0.0.1"):
    """The URL of a server with these objects, whose names begin with their bucket."""
    identity = {
        "name": "edge",
        "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}],
        "actions": ["Admin"],
    }
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    names = [f"{part}.port{kind}" for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")]
    ports = dict(zip(names, reserve_ports(len(names)), strict=True))
    flags = [*FLAGS.format(host).split(), *(f"-{name}={port}" for name, port in ports.items())]
    server = Process("weed", folder, "weed", "server", *flags, cwd=folder)
    try:
        until(lambda: status_of(host, ports["s3.port"], "/") == 403, "SeaweedFS does not start")
        for name, content in objects.items():  # its file server takes uploads without a signature
            upload = partial(status_of, host, ports["filer.port"], f"/buckets/{name}", "PUT", content)
            until(lambda upload=upload: upload() == 201, f"{name} cannot be uploaded")
        yield f"http://{host}:{ports['s3.port']}"
    finally:
        server.kill()
        for name, port in ports.items():  # no flag moves these
            Path(f"/tmp/seaweedfs-{name.partition('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)
