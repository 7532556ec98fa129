"""Says whether viewers would go on watching if the encoder died."""

from urllib.parse import urlencode, urlsplit

import aiohttp

from edge.decide.origins.stream_checks import (
    CHECK_MAX_S,
    CHECKS_PATH,
    MEANINGS,
    AtOrigin,
    State,
    StreamChecks,
)
from edge.doctor.members import AdminError, fetch_json
from edge.doctor.report import Report
from edge.http.marks import path_to_sign, without_tokens

_HELP = "docs/backup-encoders.md"


async def check_encoders(
    report: Report, http: aiohttp.ClientSession, admin: str, entry: str, prefix: str
) -> None:
    """Let a node ask its origins for the stream at the URL `entry`. A proxy removes `prefix` from its path."""
    url = urlsplit(entry)
    path = without_tokens(path_to_sign(url.path.removeprefix(prefix), url.query))
    target = f"{CHECKS_PATH}?{urlencode({'stream': path, 'host': url.netloc})}"
    try:
        checks = await fetch_json(http, admin, target, StreamChecks, CHECK_MAX_S + 2)
    except AdminError as error:
        report.add("note", "encoders", f"Not checked: the admin port {error}.")
        return
    for check in checks.streams:
        if check.origins and check.origins[0].state is State.ENDED:
            continue  # a recording
        reason = report.quote(check.reason)
        backups = check.origins[1:]
        if check.noticed:
            report.add("ok", "encoders", "A dead encoder would be noticed.")
        elif check.noticed is None:
            report.add(
                "note", "encoders", f"It is unknown whether a dead encoder would be noticed: {reason}."
            )
        else:
            remedy = "Let the packager write a SegmentTimeline, or set origin_headers_file of the service."
            report.add("warning", "encoders", f"A dead encoder would not be noticed: {reason}.", remedy)
        if len(check.origins) == 1:
            report.add("note", "backup", "The stream has no backup.", f"Add a second origin ({_HELP}).")
        for backup in backups:
            _report_backup(report, backup)


def _report_backup(report: Report, backup: AtOrigin) -> None:
    text = f"The backup {report.quote(backup.url)} {MEANINGS[backup.state]}"
    if backup.state is not State.LIVE:
        remedy = "Check that its encoder runs, and that it publishes the same paths and accepts the same credentials."
        report.add("warning", "backup", f"{text}.", remedy)
    elif backup.aligned is False:
        remedy = f"After a move, players may have to load the stream anew. Align the encoders ({_HELP})."
        report.add("warning", "backup", f"{text}, but is not aligned.", remedy)
    else:
        report.add("ok", "backup", f"{text}, and is aligned." if backup.aligned else f"{text}.")
