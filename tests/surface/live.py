"""Facts of a small running cluster: routes, JSON of answers and of commands, metrics.

Nodes and zones are named by digits, so that `of_answer` can distinguish fields from names used as keys.
"""

import json
import signal
from contextlib import contextmanager
from pathlib import Path

from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from edge.demo.reserved_ports import reserve_port
from surface.facts import of_answer, of_schema
from surface.processes import NOWHERE, ask, get, node, process, run, until
from surface.releases import STORED
from surface.sessions import AUTHORITY, KEYS, signed

PLAYLIST = "/live/v240/playlist.m3u8"
VIEWER = "CMCD=bl%3D4000%2Cbr%3D250%2Cmtp%3D9000%2Cot%3Dv%2Csf%3Dh%2Csid%3D%22{}%22"
TABLES = """
[[services]]
name = "1"
hosts = ["live.example.com"]
paths = ["/live/"]

[[cdns]]
name = "1"
url = "http://127.0.0.1:1"
role = "failover"
services = ["1"]
"""
SETTINGS = (
    "--log-level error --quality-sessions-min 1 --node-tags 1=2 --steering-enabled true --admin-tokens-file"
)
FEATURES = f"--cache-shield-zone 1 --signing-required-prefixes /paid/ --signing-authority {AUTHORITY}"
PAID = signed("/paid/7.m4s", "1")
PUBLIC = {
    "GET /v1/route?path=": "/v1/route?path=/live/main.m3u8&zone=1",
    "GET /v1/route?path=&format=json": "/v1/route?path=/live/main.m3u8&zone=1&format=json",
    "GET /v1/route/PLAYLIST": f"/v1/route{PLAYLIST}",
    "GET /v1/route/OBJECT": "/v1/route/live/v240/1.m4s",
    "GET /v1/steering/hls/ZONE/SHARD": "/v1/steering/hls/1/1",
    "GET PLAYLIST": PLAYLIST,
    "GET MULTIVARIANT PLAYLIST": "/live/main.m3u8",
    "GET /@SERVICE/PLAYLIST": f"/@1{PLAYLIST}",
    "GET /v1/route/edge-node=NODE/OBJECT": "/v1/route/edge-node=1/live/v240/playlist.m3u8",
    "GET /v1/echo": "/v1/echo",
    "GET /v1/ready": "/v1/ready",
    "GET OBJECT WITHOUT ITS TOKEN": "/paid/7.m4s",
    "GET OBJECT;URISigningPackage=": PAID.replace("?", ";"),
    "PURGE OBJECT": "/live/gone.m4s",
}
HEADERS = ("Access-Control-", "Cache-", "Edge-", "Location")
COMMANDS = (
    "keys list", "log-level error --logger edge.audit", "log-level", "members",
    "monsoon on --node 2 --level 1", "monsoon status", "origins", "popular",
    "prewarm /live/main.m3u8 --at +10m", "purge --url /live/gone.m4s", "quality", "route /live/main.m3u8",
    "schedule add final --at +1h --expected-peak 100 --zone 1=1", "schedule list", "schedule status",
    "top --once", "view", "services", "cdns", "revoke subscriber 2", "revoke token 0123456789abcdef",
    "revocations", "revocations subscriber 2", "shared-tokens --addresses 2", "purge --prefix /live/gone/",
    "purge --tag gone", f"origins add {NOWHERE} --priority 2", f"origins reset {NOWHERE}",
    f"cdns add 2 --url {NOWHERE} --role failover", "cdns drain 2",
)  # fmt: skip


@contextmanager
def cluster(folder):
    """An origin with a live stream and two nodes that know each other."""
    port = reserve_port()
    code = Path.cwd()
    flags = (*SETTINGS.split(), str(STORED / "tokens"), "--cache-origin", f"http://127.0.0.1:{port}")
    (folder / "services.toml").write_text(TABLES, "utf-8")
    flags += ("--cache-services-file", str(folder / "services.toml"))
    flags += (*FEATURES.split(), "--signing-keys-file", str(KEYS))
    log = ("--log-access-path", str(folder / "access.log"))
    with process("origin", "--bind", f"127.0.0.1:{port}", code=code), \
         node("1", "--node-zone", "1", *flags, *log, code=code) as first, \
         node("2", "--node-zone", "2", *flags, code=code, seeds=first.gossip) as second:  # fmt: skip
        until(lambda: ask(port, PLAYLIST).status == 200, "the origin publishes nothing")
        yield first, second


def observers(command, nodes, folder):
    """Functions that return facts, by the beginning of the names of these. All but the first take seconds."""
    openapi = ask(nodes[0].admin, "/v1/openapi.json").json
    stream, admin = f"http://127.0.0.1:{nodes[0].public}/v1/route/live/main.m3u8", nodes[0].admin

    def quick():
        found = described(openapi) | _printed(command, nodes) | _printed_without_node(command, folder)
        for one in nodes:
            _play(one.public)
            found |= _metrics(one.admin) | _answers(one, openapi["paths"])
        return found | _access_log(folder / "access.log")

    return {
        "": quick,
        "printed edge doctor": lambda: _doctor(command, stream, admin),
        "written by edge loadtest": lambda: _load_test(stream, folder / "report"),
    }


def described(openapi):
    """Routes, required roles, parameters, bodies and answers, from the OpenAPI description of the node."""
    found = {}
    for path, methods in openapi["paths"].items():
        for method, about in methods.items():
            name = f"{method.upper()} {path}"
            role = about.get("x-edge-role", "none")
            found[f"route {name}"] = {"role": role, "statuses": sorted(about["responses"])}
            for one in about.get("parameters", ()):
                found |= of_schema(
                    f"parameter {name} {one['name']}", one["schema"] | {"required": one["required"]}
                )
            for part, contents in (
                ("body", [about.get("requestBody", {})]),
                ("described", about["responses"].values()),
            ):
                for content in contents:
                    if json_schema := content.get("content", {}).get("application/json"):
                        found |= of_schema(f"{part} {name}", json_schema["schema"])
    return found


def _play(port):
    """The requests of one viewer, with CMCD as players send it."""
    viewer = VIEWER.format(port)
    playlist = ask(port, f"{PLAYLIST}?{viewer}").body.decode()
    for name in [line for line in playlist.splitlines() if line and not line.startswith("#")][-3:]:
        ask(port, f"/live/v240/{name}?{viewer}")
    for address in range(1, 7):  # a shared token
        get(port, PAID, f"127.0.0.{address}")


def _answers(one, paths):
    found = {}
    for path in (path for path, methods in paths.items() if "x-edge-role" in methods.get("get", {})):
        if path.startswith(("/v1/play/", "/v1/preview/")):  # they send media, which have no fields
            continue
        answer = ask(one.admin, f"{path}?path=/live/main.m3u8&zone=1")  # only /v1/route reads the query
        found |= of_answer(
            f"answer GET {path}", answer.json or json.loads(answer.body.partition(b"data: ")[2])
        )
    for name, path in PUBLIC.items():
        answer = ask(one.public, path, name.partition(" ")[0])
        headers = sorted({header for header in answer.headers if header.startswith(HEADERS)})
        found |= {f"public {name}": {"status": answer.status, "headers": headers}}
        found |= of_answer(f"public {name} JSON", answer.json)
    return found


def _printed(command, nodes):
    found, connection = {}, _connection(nodes[0].admin)
    # While the second node cannot confirm an event, the lists `missing` have a name.
    nodes[1].process.send_signal(signal.SIGSTOP)
    try:
        found |= _output(command, "event deploy v3", ["event", "deploy", "v3", "--wait", "0", *connection])
        found |= _output(command, "events", ["events", *connection])
    finally:
        nodes[1].process.send_signal(signal.SIGCONT)
    for line in COMMANDS:
        found |= _output(command, line, [*line.split(), *connection])
    return found


def _printed_without_node(command, folder):
    lines = {
        "sign-url": [f"{AUTHORITY}/paid/main.m3u8", "--key-file", str(KEYS), "--subscriber", "1"],
        "services check": [str(folder / "services.toml")],
        "config show": ["--changed", "--node-name", "1"],
    }
    found = {}
    for line, arguments in lines.items():
        found |= _output(command, line, [*line.split(), *arguments])
    return found


def _output(command, name, arguments):
    ran = CliRunner().invoke(command, [*arguments, "--output", "json"])
    found = {f"printed edge {name}": {"exit status": ran.exit_code, "error": ran.stderr}}
    return found | of_answer(f"printed edge {name} --output json", json.loads(ran.stdout or "null"))


def _connection(port):
    return ["--admin", f"http://127.0.0.1:{port}", "--token-file", str(STORED / "token")]


def _doctor(command, stream, port):
    found = _output(command, "doctor", ["doctor", stream, *_connection(port)])
    del found["printed edge doctor"]  # a busy machine is a problem that it reports
    return found


def _load_test(stream, folder):
    """The fields of the report."""
    options = ("--viewers", 2, "--duration", "2s", "--workers", 1, "--no-page", "--out")
    ran = run("loadtest", stream, *options, folder, code=Path.cwd())
    report = folder / "report.json"
    assert report.exists(), ran.stderr
    return of_answer("written by edge loadtest report.json", json.loads(report.read_text("utf-8")))


def _access_log(path):
    found = {}
    for line in path.read_text("utf-8").split("\n")[:-1]:  # the last one may be incomplete
        found |= of_answer("access log", json.loads(line))
    return found


def _metrics(port):
    """Metrics that have samples; the others do not show their labels."""
    found = {}
    for one in text_string_to_metric_families(ask(port, "/metrics").body.decode()):
        if one.samples:
            labels = set().union(*(sample.labels for sample in one.samples)) - {"le"}
            name = f"{one.name}_total" if one.type == "counter" else one.name
            found[f"metric {name}"] = {"type": one.type, "labels": sorted(labels)}
    return found
