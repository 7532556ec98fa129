"""Judges responses as a browser does for a page of another site (the Fetch standard, "CORS protocol")."""

from edge.doctor.addresses import LOOPBACK, reach_of
from edge.doctor.report import Diagnosis
from edge.doctor.transport import Reply
from edge.doctor.urls import host_of, origin_of, shown
from edge.http.cors import ALLOW_CREDENTIALS, ALLOW_HEADERS, ALLOW_ORIGIN
from edge.http.fields import joined_field

HIDDEN_SITE = "null"  # the Origin after a redirect from one other site to another
PREFLIGHT = {"Access-Control-Request-Method": "GET", "Access-Control-Request-Headers": "cmcd-request,range"}


def origin_after_redirect(site: str, origin: str, url: str, location: str) -> str:
    """The Origin of the request for `location`; `origin` was that of the request for `url`."""
    return HIDDEN_SITE if origin_of(url) not in (site, origin_of(location)) else origin


def check_response(report: Diagnosis, site: str, origin: str, reply: Reply, *, with_cookies: bool) -> bool:
    """Check whether a page of `site` may read a response to a request with this Origin."""
    server = origin_of(reply.url)
    allowed = joined_field(reply.headers, ALLOW_ORIGIN)
    if site.startswith("https:") and server.startswith("http:") and reach_of(host_of(server)) != LOOPBACK:
        fault = "browsers block http on a page with https"
        remedy = "Serve the stream with TLS: public.tls_cert_file, or a proxy."
    elif "," in allowed:
        fault = f"it has several values of {ALLOW_ORIGIN}"
        remedy = "Nodes set this header. Remove it from the proxy in front."
    elif allowed not in ("*", origin):
        fault = f"it allows only {report.quote(allowed)}" if allowed else f"it has no {ALLOW_ORIGIN}"
        remedy = f"Add {site} to cors_sites of the service, and let proxies in front pass the header."
        if origin == HIDDEN_SITE:
            fault += ", and browsers send `Origin: null` after a redirect to another host"
            remedy += (
                " Nodes then judge by Referer, so the page must not have the referrer policy no-referrer."
            )
    elif with_cookies and (allowed == "*" or reply.headers.get(ALLOW_CREDENTIALS) != "true"):
        fault = "it does not allow requests with cookies"
        remedy = f"Add {site} to cors_sites of the service, or put the token into the URL."
    else:
        report.add("ok", "cors", f"Pages of {site} may read all responses.")
        return True
    text = f"Pages of {site} cannot read {shown(reply.url)}: {fault}."
    report.add("problem", "cors", text, remedy, cause=fault.partition(",")[0])
    return False


def check_preflight(report: Diagnosis, origin: str, reply: Reply) -> None:
    """Check the response to a request with `PREFLIGHT`."""
    names = {name.strip().lower() for name in joined_field(reply.headers, ALLOW_HEADERS).split(",")}
    if not 200 <= reply.status < 300:
        fault = f"has the status {reply.status}"
    elif joined_field(reply.headers, ALLOW_ORIGIN) not in ("*", origin):
        fault = "does not allow the site"
    elif "*" not in names and not names >= {"cmcd-request", "range"}:
        fault = "does not allow the headers CMCD-Request and Range"
    else:
        return
    report.add(
        "warning",
        "cors",
        f"The answer of {origin_of(reply.url)} to a preflight {fault}. Players that send headers, such as CMCD, fail.",
        "Let proxies in front pass OPTIONS requests to the nodes, and check cors_sites of the service.",
        cause=f"preflight {fault}",
    )
