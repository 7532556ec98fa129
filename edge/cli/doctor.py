"""`edge doctor`: examines the cluster, or plays a stream through it, and says what is wrong."""

import asyncio
import re
import shutil
import sys
import textwrap

import aiohttp
import click
from click.core import ParameterSource

from edge.cli.client import TIMEOUT_S, node_options, open_session, viewer_tls_context
from edge.cli.examples import examples
from edge.cli.output import print_json
from edge.doctor.cluster import examine_cluster
from edge.doctor.examine import Admin, Options, examine
from edge.doctor.report import Diagnosis
from edge.doctor.urls import origin_of, resolve, shown
from edge.model import ConfigError

_HAS_PROBLEMS = 1  # exit status
_COLORS = {"ok": "green", "note": None, "warning": "yellow", "problem": "red"}
_INDENT = " " * 22
_WIDTH_MIN = 60
_WIDTH_MAX = 120
_HEADER = re.compile(r"([A-Za-z0-9-]+): *([ -~]*)")


@click.command(
    epilog=examples(
        "edge doctor",
        "edge doctor http://127.0.0.1:7780/v1/route/live/main.m3u8",
        "edge doctor https://video.example.com/live/main.mpd --site https://www.example.com",
    )
)
@click.argument("url", metavar="[URL]", required=False)
@click.option("--site", default="", metavar="URL", help="Play as a page of this site does, and check CORS.")
@click.option(
    "--header",
    "-H",
    "headers",
    multiple=True,
    metavar="'NAME: VALUE'",
    help="Header for the host of URL, e.g. a Cookie with the token. May be repeated.",
)
@node_options
def doctor(url: str | None, site: str, headers: tuple[str, ...], admin: str, output: str) -> None:
    """Examine the cluster or a stream, and say what to do.

    Without a URL, it asks all nodes whether the cluster would survive one fault. Run it before each match.

    URL is what players get: an HLS playlist or an MPD, signed if need be. The command checks caching, the
    addresses of nodes, certificates, CORS, clocks and proxies, and explains refusals. If the admin port
    answers, it checks all members, name servers and backup encoders. It takes a few seconds, at most 90, and counts as
    two viewers. Exit status 1 if there is a problem; warnings do not count.
    """
    if url is None and (site or headers):
        raise ConfigError("URL", "is needed with --site and --header", "add the URL that players get")
    options = Options(
        url="" if url is None else _url(url, "URL", "https://video.example.com/live/main.m3u8"),
        tls=viewer_tls_context(),
        site=origin_of(_url(site, "--site", "https://www.example.com")) if site else "",
        headers=dict(map(_header, headers)),
    )
    is_given = click.get_current_context().get_parameter_source("admin") is not ParameterSource.DEFAULT

    async def run() -> Diagnosis:
        async with open_session(aiohttp.ClientTimeout(total=TIMEOUT_S)) as http:
            if url is None:
                return await examine_cluster(http, admin)
            return await examine(options, Admin(http=http, url=admin, is_given=is_given))

    report = asyncio.run(run())
    if output == "json":
        counts = {
            "problems": report.count("problem"),
            "warnings": report.count("warning"),
            "omitted": report.omitted,
        }
        print_json(
            {
                "url": options.url and shown(options.url),
                **counts,
                "findings": [finding._asdict() for finding in report.findings],
            }
        )
    else:
        _print(report)
    if report.count("problem"):
        raise SystemExit(_HAS_PROBLEMS)


def _url(text: str, field: str, example: str) -> str:
    """The resolved URL. An error does not repeat the text, which may have a token."""
    try:
        if "@" not in origin_of(text).partition("?")[0]:
            return resolve("", text)
    except ValueError:
        raise ConfigError(field, "is not a URL with http or https", f"write e.g. {example}") from None
    raise ConfigError(field, "has a user name", "pass credentials with --header")


def _header(text: str) -> tuple[str, str]:
    if not (found := _HEADER.fullmatch(text)):
        raise ConfigError("--header", "is not a header in ASCII", "write e.g. 'Cookie: name=value'")
    return found[1].title(), found[2]


def _print(report: Diagnosis) -> None:
    """Print the findings. Lines are wrapped only in a terminal, so that grep finds whole sentences."""
    columns = min(max(shutil.get_terminal_size().columns, _WIDTH_MIN), _WIDTH_MAX)
    width = columns - len(_INDENT) if sys.stdout.isatty() else sys.maxsize

    def wrapped(text: str) -> str:
        return f"\n{_INDENT}".join(textwrap.wrap(text, width, break_long_words=False, break_on_hyphens=False))

    for finding in report.findings:
        click.echo(
            f"{click.style(f'{finding.level:8}', fg=_COLORS[finding.level])} {finding.topic:12} {wrapped(finding.text)}"
        )
        if finding.remedy:
            click.echo(_INDENT + wrapped(f"What to do: {finding.remedy}"))
    counts = [(report.count("problem"), "problem"), (report.count("warning"), "warning")]
    summary = ", ".join(f"{count or 'no'} {name}{'s' * (count != 1)}" for count, name in counts)
    click.echo(f"\n{summary}" + (", and more of the same kinds" if report.omitted else ""))
