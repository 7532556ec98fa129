"""Explains responses with an error status."""

import re
from collections.abc import Mapping

from edge.config import TOKEN_FIELD
from edge.doctor.cache_status import cache_status
from edge.doctor.nodes import NodeAnswer
from edge.doctor.report import Diagnosis, Topic, duration
from edge.doctor.transport import Reply
from edge.doctor.urls import shown
from edge.public.signing.formats import find_token
from edge.public.signing.token import REASONS
from edge.public.viewers.restrictions import REFUSAL

_TOKEN_REFUSAL = re.compile(r"signed URL: (\w+)")
_KEYS = "Give the nodes the signer's public key: signing.keys_file, or signing_keys_file of the service."
_CLOCKS = "check the clocks of the signer and the nodes; signing.leeway_s allows a small difference."
_TOKEN_REMEDIES = {
    "missing": f"Use a signed URL (`edge sign-url`), or pass --header 'Cookie: {TOKEN_FIELD}=…'. "
    "For the tokens of another CDN, set signing_format and signing_token_name of the service.",
    "malformed": "Copy the whole signed URL, and put it in quotes. Check signing_format of the service.",
    "key": _KEYS,
    "signature": _KEYS,
    "issuer": "Let the claim iss be one of signing.issuers.",
    "audience": "Let the claim aud be signing.audience.",
    "early": f"Wait, or {_CLOCKS}",
    "expired": f"Sign a new URL. If this one is new, {_CLOCKS}",
    "uri": "Sign the URL as viewers know it, for a folder that has all renditions (`edge sign-url --scope`). Behind "
    "a proxy, set routing.trusted_proxies or signing.authority.",
    "revoked": "Use another token. `edge revocations` lists revocations, and `edge revoke … --undo` ends one.",
}
_LISTS = "If such viewers may watch, change allow or deny of the service."
_FAILURES = {
    "connect": "nothing accepts a connection",
    "connect_timeout": "the connection times out",
    "tls": "TLS fails, e.g. because of its certificate",
    "timeout": "it does not answer in time (cache.fill_timeout_s)",
    "slow": "it answers too slowly",
    "broken": "its response breaks off",
    "peer_stale": "another node gets no newer copy from it",
}
_ORIGIN_REMEDY = (
    "`edge origins` shows each origin. Check that it runs, and cache.origins or origins of the service."
)
_FULL_REMEDY = (
    "`edge route PATH --explain` and `edge monsoon status` say why. Add nodes, or remove node.capacity."
)
_Explanation = tuple[Topic, str, str]  # with the fault and the remedy
_SESSION: _Explanation = (
    "origin",
    "the origin does not accept its session, which may be valid only at the node that began it",
    "Turn off the origin's sessions. Leaving their field out with query of the service also causes this refusal.",
)


def explain(
    report: Diagnosis, reply: Reply, headers: Mapping[str, str], node: NodeAnswer | None, *, has_session: bool
) -> None:
    """Report why a request was refused. `headers` may have its token, and `node` is the one that has answered."""
    text = reply.body[:1024].decode(errors="replace")
    if reply.status == 403 and (found := _TOKEN_REFUSAL.match(text)) and found[1] in REASONS:
        topic, fault, remedy = _token(found[1], f"{reply.url}; {headers.get('Cookie', '')}", reply, node)
    elif reply.status == 403 and text.startswith(REFUSAL):
        topic, fault, remedy = _place(report, text.rpartition(":")[2].strip(), node)
    elif has_session and reply.status in (401, 403) and cache_status(reply).node:
        topic, fault, remedy = _SESSION
    else:
        topic, fault, remedy = _other(report, reply)
    report.add("problem", topic, f"{shown(reply.url)} answers {reply.status}: {fault}.", remedy, cause=remedy)


def check_stale(report: Diagnosis, reply: Reply) -> None:
    """Warn if a node has served an old response because its fill failed."""
    if failure := cache_status(reply).failure:
        text = f"{shown(reply.url)} is an old copy, because {_origin_fault(report, failure)}."
        report.add("warning", "origin", text, _ORIGIN_REMEDY, cause="stale")


def _token(reason: str, with_token: str, reply: Reply, node: NodeAnswer | None) -> _Explanation:
    fault = f"the token {REASONS[reason]}"
    times = find_token(with_token)
    if times and (at := {"expired": times.expires, "early": times.begins}.get(reason)):
        ahead_s = at - reply.sent_at - (node.ahead_s if node else 0.0)
        when = f"it begins in {duration(ahead_s)}" if reason == "early" else f"{duration(ahead_s)} ago"
        fault += f" ({when}, by the clock of {'the node' if node else 'this machine'})"
    return (
        "access",
        fault,
        _TOKEN_REMEDIES.get(reason, "Give it only the claims that docs/paid-access.md lists."),
    )


def _place(report: Diagnosis, reason: str, node: NodeAnswer | None) -> _Explanation:
    address = report.quote(node.echo.address) if node else "this machine's address"
    if reason == "unknown":
        remedy = (
            "Add a country database to routing.geoip_files, or the network to routing.places_file or to allow of "
            "the service. If this is the address of a proxy, add it to routing.trusted_proxies instead."
        )
        return "access", f"the service is only for some countries, and that of {address} is unknown", remedy
    if reason == "country":
        country = f" ({report.quote(node.echo.country)})" if node else ""
        remedy = f"{_LISTS} routing.places_file corrects a wrong country."
        return "access", f"the service excludes the country of {address}{country}", remedy
    return "access", f"the service excludes the network of {address}", _LISTS


def _other(report: Diagnosis, reply: Reply) -> _Explanation:
    status = cache_status(reply)
    is_text = reply.headers.get("Content-Type", "").startswith(("text/plain", "application/octet-stream"))
    text = report.quote(reply.body.decode(errors="replace")) if is_text else ""
    said = f' ("{text}")' if text else ""
    if status.failure.startswith("degraded") or (
        reply.status == 503 and not status.node and "Retry-After" in reply.headers
    ):
        return "cluster", f"the cluster takes no viewer now{said}", _FULL_REMEDY
    if text.startswith("this node is too busy"):
        return (
            "cluster",
            f"the node is at a limit{said}",
            "Add nodes, or raise cache.in_flight_bytes and the memory.",
        )
    if status.failure:
        return "origin", _origin_fault(report, status.failure), _ORIGIN_REMEDY
    if status.node and reply.status in (404, 410):
        remedy = "Check the path, that the encoder runs, and origin_path and origin_host of the service."
        return "origin", "the origin does not have it", remedy
    if status.node:
        remedy = (
            "If it needs credentials, set origin_headers_file or forward_headers of the service. "
            "If it needs a field of the URL, query of the service must not leave that out."
        )
        return "origin", f"the origin refuses the node's request{said}", remedy
    if text.startswith("the service has no such path"):
        return (
            "playback",
            "no service has this path",
            "Check the URL, and hosts and paths in `edge services`.",
        )
    remedy = "Check the URL. If a proxy is in front of the nodes, check that it reaches them, and its rules."
    return "playback", f"the request has not reached a node's cache{said}", remedy


def _origin_fault(report: Diagnosis, failure: str) -> str:
    known = _FAILURES.get(failure) or report.quote(failure).replace("status_", "it answers ")
    return f"the origin fails: {known}"
