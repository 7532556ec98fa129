"""`GET /v1/report`: who watched what, and what happened."""

from collections.abc import Awaitable, Callable
from contextlib import suppress

import msgspec
from aiohttp import web

from edge.cache.disk.workers import BusyError
from edge.model import ConfigError
from edge.report.schema import Report

TIME_MAX_S = 10**11

CreateReport = Callable[[str, float | None, float | None], Awaitable[Report]]  # see `ReportCollector.report`


async def report_response(create: CreateReport, request: web.Request) -> web.Response:
    """The report for the parameters of a request.

    Raises:
        ConfigError: one of them is not valid.
    """
    try:
        report = await create(
            request.query.get("event", ""), _time(request, "since"), _time(request, "until")
        )
    except BusyError:
        return web.Response(
            status=503, text="this node is busy with other reports\n", headers={"Retry-After": "10"}
        )
    return web.Response(body=msgspec.json.encode(report), content_type="application/json")


def _time(request: web.Request, name: str) -> float | None:
    if (text := request.query.get(name)) is None:
        return None
    with suppress(ValueError):
        if 0 <= float(text) <= TIME_MAX_S:
            return float(text)
    raise ConfigError(name, f"{text[:40]!r} is not a time", "use seconds since 1970")
