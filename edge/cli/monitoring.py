"""`edge monitoring`: writes the alerts for Prometheus and the dashboards for Grafana."""

import re
from pathlib import Path
from typing import Any

import click
from yarl import URL

from edge import monitoring as files
from edge.cli.client import connection_options, read_token, request
from edge.cli.examples import examples
from edge.model import ConfigError
from edge.net.text import printable

_JOB = re.compile(r"[A-Za-z0-9._/-]+")  # it is copied into queries
_LOOPBACK = re.compile(r"127\.[0-9.]+|::1|localhost")


@click.command(
    epilog=examples(
        "edge monitoring /etc/prometheus/edge --job cdn --runbook-url 'https://wiki.example/edge/{alert}'",
        "edge monitoring monitoring --scrape --admin 10.0.0.1:7701 --token-file token",
    )
)
@click.argument("directory")
@click.option("--job", default=files.JOB, show_default=True, help="The job in Prometheus that has the nodes.")
@click.option(
    "--runbook-url",
    metavar="URL",
    help="URL of the runbook pages, for alerts and panels; {alert} stands for the name of the alert. "
    "Default: those that the node at --admin serves.",
)
@click.option(
    "--scrape",
    is_flag=True,
    help="Also write a configuration for Prometheus, with the members that the node at --admin knows.",
)
@click.option(
    "--alertmanager",
    "alertmanagers",
    metavar="URL",
    multiple=True,
    help="With --scrape: gets the alerts; repeatable.",
)
@connection_options
def monitoring(
    directory: str,
    job: str,
    runbook_url: str | None,
    *,
    scrape: bool,
    alertmanagers: tuple[str, ...],
    admin: str,
) -> None:
    """Write Prometheus alerts and Grafana dashboards.

    They are those of the Helm chart. Run it again after an update: it replaces its own files in DIRECTORY.
    """
    if not _JOB.fullmatch(job):
        raise ConfigError("--job", f"{job!r} is not the name of a job", "use letters, digits and ._/-")
    for url in alertmanagers:
        files.check_alertmanager(url, "--alertmanager")
    if alertmanagers and not scrape:
        raise ConfigError("--alertmanager", "needs --scrape", "add that, or name it in your own Prometheus")
    folder = Path(directory).absolute()
    runbook_url = runbook_url or admin + files.RUNBOOK_PATH
    texts = {files.ALERTS_FILE: files.alert_rules(job, runbook_url)}
    boards = files.dashboards(runbook_url)
    texts |= {f"{files.DASHBOARDS_FOLDER}/{name}": text for name, text in boards.items()}
    step = f"Let Prometheus scrape the admin ports as job {job}, and add to its rule_files: "
    step += str(folder / files.ALERTS_FILE)
    if scrape:
        urls = admin_urls(request(admin, "/v1/view"))
        texts[files.PROMETHEUS_FILE] = files.prometheus_config(
            urls, job, token=read_token(), alertmanagers=alertmanagers
        )
        step = f"Start Prometheus: prometheus --config.file={folder / files.PROMETHEUS_FILE}"
    _write(folder, texts)
    click.echo(f"\nNext steps:\n1. {step}")
    click.echo("2. In Grafana, add that Prometheus as a data source, and import the dashboards.")


def admin_urls(view: dict[str, Any]) -> dict[str, str]:
    """The admin port of each member that has not left, by name. Warns of those that other machines cannot reach."""
    urls = {}
    for member in view["members"]:
        if member["status"] == "left":
            continue
        name = member["name"]
        url = URL(member["admin"])
        host = URL(f"//{member['gossip']}").host or ""
        if url.host in ("0.0.0.0", "::"):  # noqa: S104
            url = url.with_host(host)
        if not url.host or (_LOOPBACK.fullmatch(url.host) and not _LOOPBACK.fullmatch(host)):
            problem = f"{name} is left out: other machines cannot reach its admin port; set admin.bind there"
            click.echo(f"warning: {printable(problem)}", err=True)
            continue
        urls[name] = str(url)
    return urls


def _write(folder: Path, texts: dict[str, str]) -> None:
    """Write or replace files.

    Raises:
        ConfigError: one cannot be written.
    """
    try:
        (folder / files.DASHBOARDS_FOLDER).mkdir(parents=True, exist_ok=True)
        for name, text in texts.items():
            (folder / name).write_text(text, "utf-8")
            click.echo(f"wrote {folder / name}")
    except OSError as error:
        problem = f"{error.filename or folder} cannot be written: {error.strerror}"
        raise ConfigError("DIRECTORY", problem, "use sudo, or name another directory") from None
