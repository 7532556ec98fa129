import asyncio
import subprocess
import sys
import time

import pytest

from cache.fake_origin import SEGMENT
from edge.config import Source, TracingConfig, load
from edge.model import ConfigError
from edge.tracing.exporter import QUEUE_MAX
from http_client import fetch, metric_lines
from wait import PATIENCE_S, until

_PRINT_LOADED_MODULES = """
import sys
from edge.app import Node
from edge.config import Source, load
flags = {f"{section}.bind": "127.0.0.1:0" for section in ("gossip", "public", "admin")}
node = Node(load(Source.flags({"node.name": "pune"} | flags)))
print(node._collector is not None, sorted(name for name in sys.modules if name.startswith(("opentelemetry", "google"))))
"""
_RUN_WITHOUT_PACKAGE = """
import sys
sys.modules["opentelemetry"] = None
binds = [f"--{section}-bind=127.0.0.1:0" for section in ("gossip", "public", "admin")]
sys.argv = ["edge", "run", "--tracing-enabled=true", *binds]
from edge.cli import main
main()
"""


def python(program):
    return subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )


@pytest.mark.nightly
def test_packages_are_not_imported_while_tracing_is_off():
    assert python(_PRINT_LOADED_MODULES).stdout == "True []\n"


async def test_no_trace_headers_are_sent_while_tracing_is_off(running, origin, http):
    pune = await running.start("pune")
    headers = {"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "tracestate": "a=b"}
    assert (await fetch(http, pune.member.public + SEGMENT, headers=headers)).status == 200
    assert not {"traceparent", "tracestate"} & {name.lower() for name in origin.seen[0].headers}
    assert "edge_tracing" not in (await fetch(http, pune.member.admin + "/metrics")).body.decode()


@pytest.mark.nightly
def test_missing_package_is_reported():
    done = python(_RUN_WITHOUT_PACKAGE)
    assert done.returncode == 2
    assert "pip install '.[tracing]'" in done.stderr


@pytest.mark.parametrize(
    ("endpoint", "url"),
    [
        ("http://otel:4318", "http://otel:4318/v1/traces"),
        ("http://otel:4318/", "http://otel:4318/v1/traces"),
        ("https://otel/v1/traces", "https://otel/v1/traces"),
        ("https://otel/tenant/7/", "https://otel/tenant/7/"),
    ],
)
def test_url_of_an_endpoint(endpoint, url):
    assert TracingConfig(endpoint=endpoint).url == url


@pytest.mark.parametrize("endpoint", ["otel:4317", "grpc://otel:4317", "http://user:word@otel", "http://"])
def test_invalid_endpoint_is_rejected(endpoint):
    with pytest.raises(ConfigError, match=r"^--tracing-endpoint"):
        load(Source.flags({"node.name": "pune", "tracing.endpoint": endpoint}))


async def test_spans_over_the_queue_limit_are_dropped_and_counted(start, collector, http):
    pune = await start("pune")
    collector.response_gate = asyncio.Event()
    tracer = pune._tracing._tracer
    for _ in range(QUEUE_MAX + 100):
        tracer.start_span("test").end()
    assert spans(sent=0, failed=0, dropped=100) <= await metric_lines(http, pune)
    collector.response_gate.set()
    await until(lambda: len(collector.spans) == QUEUE_MAX)
    expected = spans(sent=QUEUE_MAX, failed=0, dropped=100)
    async with asyncio.timeout(PATIENCE_S):  # until the exporter has read the last response
        while not expected <= await metric_lines(http, pune):
            await asyncio.sleep(0.05)


def spans(**counts):
    return {f'edge_tracing_spans_total{{outcome="{name}"}} {count}.0' for name, count in counts.items()}


@pytest.mark.nightly
async def test_sample_ratio_0_sends_no_spans(start, collector, origin, http, running):
    pune = await start("pune", tracing__sample_ratio="0")
    assert (await fetch(http, pune.member.public + SEGMENT)).status == 200
    assert origin.seen[0].headers["traceparent"].endswith("-02")  # not sampled
    await running.stop("pune")  # sends the queued spans
    assert collector.spans == []


@pytest.mark.nightly
async def test_queued_spans_are_sent_at_shutdown(start, collector, http, running):
    pune = await start("pune")
    assert (await fetch(http, pune.member.public + SEGMENT)).status == 200
    await running.stop("pune")
    assert [span.name for span in collector.spans if span.kind == 2] == ["GET /{path}"]


@pytest.mark.nightly
async def test_stalled_collector_does_not_delay_the_shutdown(start, collector, http, running):
    pune = await start("pune")
    collector.response_gate = asyncio.Event()
    for _ in range(3):
        assert (await fetch(http, pune.member.public + SEGMENT)).status == 200
    started_at = time.monotonic()
    await running.stop("pune")
    assert time.monotonic() - started_at < 5
