"""Authorises requests to the admin port, and writes the audit log.

`edge.admin.routes` names the role that each route requires. A bearer token or a client certificate carries the role.
If neither is configured, which is possible on loopback only, every request by IP address has the highest role.
"""

import ipaddress
import logging
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from aiohttp import web
from yarl import URL

from edge.admin.audit import AuditEntry, AuditLog, created_event, recorded_fields
from edge.admin.routes import RULES, UNKNOWN, Rule
from edge.admin.tls import AdminTls, caller_of
from edge.admin.tokens import Caller, Role, Tokens
from edge.config import AdminConfig
from edge.http.marks import without_tokens
from edge.net.file_watcher import FileWatcher
from edge.net.rate_limits import Clock, ThrottledLogger, WriteLimits

log = logging.getLogger(__name__)

BODY = web.RequestKey("edge.body", object)  # the decoded JSON body of a request
_CALLER = web.RequestKey("edge.caller", Caller)
REASONS = (
    *("token", "certificate", "host", "role", "rate"),  # refused requests
    *("connections", "handshake", "slow", "stalled", "malformed"),  # closed connections
)
_ANONYMOUS = Caller("anyone", Role.OPERATE)  # without configured tokens
_PATH_MAX = 256  # characters of a path in logs
_BEARER = "Bearer "
_READ_METHODS = frozenset(("GET", "HEAD"))
_PREFLIGHT_HEADERS = {
    "Access-Control-Allow-Methods": "GET, POST",
    "Access-Control-Allow-Headers": "Authorization, Content-Type",
    "Access-Control-Max-Age": "600",
}


@dataclass(slots=True)
class AdminCounters:
    """Totals of the admin port since the process started."""

    answers: dict[str, int]  # by status class
    refused: dict[str, int]  # by reason


class AdminAuthorizer:
    """Decides which requests to the admin port are allowed. The `clock` is monotonic, in seconds.

    Raises:
        ConfigError: a file of tokens or certificates cannot be used.
    """

    def __init__(self, config: AdminConfig, clock: Clock = time.monotonic) -> None:
        self.files = FileWatcher()
        self.tls = AdminTls(config, self.files)
        self._tokens = Tokens(config, self.files)
        self._write_limits = WriteLimits(config, clock)
        self._throttled_log = ThrottledLogger(log, clock)
        self.audit_log = AuditLog()
        self.counters = AdminCounters(
            dict.fromkeys(("2xx", "3xx", "4xx", "5xx"), 0), dict.fromkeys(REASONS, 0)
        )

    @property
    def has_tokens(self) -> bool:
        """Whether any token is configured."""
        return self._tokens.configured

    def authorize(self, request: web.Request) -> web.Response | None:
        """The response that refuses a request; None if the request is allowed."""
        rule = rule_of(request)
        return self.authorize_for(request, rule) if rule and rule.role else None

    def authorize_for(self, request: web.BaseRequest, rule: Rule) -> web.Response | None:
        """The same for a given rule."""
        caller = self._authenticate(request)
        if isinstance(caller, web.Response):
            return caller
        request[_CALLER] = caller
        if request.method not in _READ_METHODS:
            name = f"{caller.name} {request.remote}" if caller is _ANONYMOUS else caller.name
            if wait_s := self._write_limits.retry_after_s(name):
                text = f"too many write requests from {name}; retry after {wait_s} s\n"
                return self._refuse(request, "rate", 429, text, {"Retry-After": str(wait_s)})
        if rule.role and caller.role < rule.role:
            text = f"wants role {rule.role.text}, and {caller.name} has role {caller.role.text}\n"
            refusal = self._refuse(request, "role", 403, text, {})
            self.write_audit_entry(request, rule, refusal)
            return refusal
        return None

    def may_see_streams(self, request: web.BaseRequest) -> bool:
        """Whether the metrics for a request may name streams. A wrong token counts as none, so that scrapes go on."""
        token = _bearer_token(request)
        if self._tokens.find(token) or self._tokens.is_metrics_token(token):
            return True
        if certificate := _client_certificate(request):
            return caller_of(certificate, None if self.has_tokens else Role.OPERATE) is not None
        return not (self.has_tokens or self.tls.requires_client_certificate) and _is_address(request.host)

    def write_audit_entry(self, request: web.BaseRequest, rule: Rule, response: web.StreamResponse) -> None:
        """Record an authenticated write request and its response."""
        caller = request.get(_CALLER, None)
        if request.method in _READ_METHODS or caller is None:
            return
        body = response.body if isinstance(response, web.Response) else None
        self.audit_log.add(
            AuditEntry(
                time=round(time.time(), 3),
                who=caller.name,
                role=caller.role.text,
                address=request.remote or "",
                method=request.method,
                path=without_tokens(request.rel_url.raw_path)[:_PATH_MAX],
                what=recorded_fields(request.get(BODY, None), rule.audited),
                status=response.status,
                event=created_event(body) if response.status in (200, 202) else {},
            )
        )

    def on_response(self, request: web.Request, response: web.StreamResponse) -> None:
        """Count a response, and record it if it answers a write request."""
        self.counters.answers[f"{response.status // 100}xx"] += 1
        if response.status not in (403, 429) and (rule := rule_of(request)):
            self.write_audit_entry(request, rule, response)

    def count_refused_connection(self, reason: str, address: str) -> None:
        """Count and log a connection that was closed for one of `REASONS`."""
        self.counters.refused[reason] += 1
        self._throttled_log.warn(reason, f"closed a connection from {address}: {reason}")

    def _authenticate(self, request: web.BaseRequest) -> Caller | web.Response:
        """The caller, or a refusal. If a token and a certificate name a role, the higher one counts."""
        certificate = _client_certificate(request)
        if not self.has_tokens and not _is_address(request.host):
            # Without a token, a foreign page could rebind its own name to this address and read the responses.
            host = request.host.encode(errors="replace").decode()  # it may contain invalid UTF-8
            text = f"host {host} is not allowed without a token; use an IP address or localhost\n"
            return self._refuse(request, "host", 403, text, {})
        if self.tls.requires_client_certificate and not certificate:
            return self._refuse(request, "certificate", 401, "wants a client certificate\n", {})
        callers = [caller_of(certificate, None if self.has_tokens else Role.OPERATE)] if certificate else []
        if self.has_tokens and request.headers.get("Authorization"):
            caller = self._tokens.find(_bearer_token(request))
            if caller is None:
                return self._unauthorized(request)
            callers.append(caller)
        if known := [caller for caller in callers if caller]:
            return max(known, key=lambda caller: caller.role)
        return self._unauthorized(request) if self.has_tokens else _ANONYMOUS

    def _unauthorized(self, request: web.BaseRequest) -> web.Response:
        text = "wants Authorization: Bearer <admin token>\n"
        headers = {"WWW-Authenticate": "Bearer"}
        return self._refuse(request, "token", 401, text, headers)

    def _refuse(
        self, request: web.BaseRequest, reason: str, status: int, text: str, headers: Mapping[str, str]
    ) -> web.Response:
        self.counters.refused[reason] += 1
        path = without_tokens(request.rel_url.raw_path)[:_PATH_MAX]
        self._throttled_log.warn(
            reason, f"refused {request.method} {path} from {request.remote}: {text.strip()}"
        )
        return web.Response(status=status, text=text, headers=headers)


def rule_of(request: web.Request) -> Rule | None:
    """The rule of a request's route; None for an unknown path outside /v1, which needs no protection."""
    resource = request.match_info.route.resource
    method = "GET" if request.method == "HEAD" else request.method
    if resource is not None:
        return RULES.get((method, resource.canonical), UNKNOWN)
    return UNKNOWN if request.path.startswith("/v1/") else None


def has_logged_in(request: web.BaseRequest) -> bool:
    """Whether an allowed request has a token or a client certificate. A port without either allows all requests."""
    return request.get(_CALLER, _ANONYMOUS) is not _ANONYMOUS


def preflight(request: web.Request, page_origins: frozenset[str]) -> web.Response | None:
    """The response to a CORS preflight request from an allowed page, which cannot carry a token; else None."""
    is_preflight = request.method == "OPTIONS" and "Access-Control-Request-Method" in request.headers
    if not is_preflight or request.headers.get("Origin", "") not in page_origins:
        return None
    return web.Response(status=204, headers=_PREFLIGHT_HEADERS)


def _bearer_token(request: web.BaseRequest) -> bytes:
    return request.headers.get("Authorization", "").removeprefix(_BEARER).encode(errors="surrogateescape")


def _client_certificate(request: web.BaseRequest) -> Mapping[str, Any]:
    """The verified client certificate; empty without one."""
    return (request.transport.get_extra_info("peercert") if request.transport else None) or {}


def _is_address(host: str) -> bool:
    try:
        name = URL(f"http://{host}").host or ""
        return name == "localhost" or bool(ipaddress.ip_address(name))
    except ValueError:
        return False
