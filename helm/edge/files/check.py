"""The tests of `helm test`, run inside the cluster: `check.py members|route|purge`. Standard library only.

Each test retries until it succeeds or times out, and then prints the last error.
"""

import http.client
import json
import os
import re
import socket
import ssl
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from ipaddress import ip_address
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urljoin, urlsplit

# The headless Service as host:admin-port, or a comma-separated list of addresses.
HEADLESS = os.environ["CHECK_HEADLESS"]
SERVICE = os.environ["CHECK_SERVICE"]  # URL of the client Service
TOKEN_FILE = os.environ.get("CHECK_TOKEN_FILE", "")
SCHEME = os.environ.get("CHECK_ADMIN_SCHEME", "http")
CERT_FILE, KEY_FILE = os.environ.get("CHECK_CERT_FILE", ""), os.environ.get("CHECK_KEY_FILE", "")
REPLICAS = int(os.environ.get("CHECK_REPLICAS") or 0)  # 0: the number of addresses of the headless Service
PATH = os.environ.get("CHECK_PATH", "/live/main.m3u8")
HAS_ORIGIN = os.environ.get("CHECK_HAS_ORIGIN") == "true"
PATH_EXISTS = os.environ.get("CHECK_PATH_EXISTS") == "true"  # else the origin may answer 404
ENTRIES = os.environ.get("CHECK_ENTRIES", "").replace(",", " ").split()  # URLs of an Ingress or a Gateway
PODS_ARE_PUBLIC = os.environ.get("CHECK_PODS_ARE_PUBLIC") == "true"  # else they have addresses of the cluster
IS_EXPOSED = os.environ.get("CHECK_IS_EXPOSED") == "true"  # viewers come from outside the cluster
TRUSTS_NOBODY = os.environ.get("CHECK_TRUSTS_NOBODY") == "true"  # the list of proxies is empty on purpose
PROXY = os.environ.get("CHECK_PROXY", "")  # URL of the proxies' Service, if it has PreferSameNode
MACHINE = os.environ.get("CHECK_MACHINE", "")  # of this pod
TIMEOUT_S = float(os.environ.get("CHECK_TIMEOUT_S") or 60)
RESPONSE_TIMEOUT_S = 5.0
RETRY_S = 0.5
BODY_MAX = 4 << 20
STEPS_MAX = 12  # playlists and redirects on the way to a segment
PROXY_ANSWERS = 30  # in a row from this machine's proxy show that the Service prefers it
PROXY_CONNECTIONS_MAX = 500  # enough to meet that proxy by chance among some dozens
# Of a node. The test has no token, and is in no country.
REFUSALS = (b"signed URL: missing", b"this content is not available at your location")


class AttemptError(Exception):
    """This attempt failed."""


class UnreachableError(AttemptError):
    """A name does not resolve, or nothing accepts a connection."""


class Response(NamedTuple):
    """An HTTP response."""

    url: str
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def __str__(self) -> str:
        text = "" if self.status == 200 else self.body[:200].decode(errors="replace").strip()
        return f"{shown(self.url)} answered {self.status} with {text or f'{len(self.body)} bytes'}"


def shown(url: str) -> str:
    """A URL without its tokens."""
    return re.sub(r"\?.*|(?<=edge-token=)[^/]*", "", url)


def connect(url: str) -> socket.socket:
    """Connect to the host of a URL."""
    parts = urlsplit(url)
    try:
        address = parts.hostname, parts.port or (443 if parts.scheme == "https" else 80)
        return socket.create_connection(address, RESPONSE_TIMEOUT_S)
    except OSError as error:
        raise UnreachableError(f"{shown(url)}: {error}") from None


def any_certificate() -> ssl.SSLContext:
    """Verifies nothing, because certificates do not cover the names of Services inside the cluster."""
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    return tls


def verify_certificate(url: str) -> None:
    """Check the name and the dates of a certificate. Its issuer may be private, and is not checked."""
    host, tls = urlsplit(url).hostname, ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    try:
        with any_certificate().wrap_socket(connect(url), server_hostname=host) as first:
            tls.load_verify_locations(cadata=first.getpeercert(binary_form=True))
        tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        tls.wrap_socket(connect(url), server_hostname=host).close()
    except OSError as error:
        raise AttemptError(f"{url}: {error}") from None


def request(
    url: str, body: object = None, *, method: str = "GET", is_admin: bool = False, machine: str = ""
) -> Response:
    """Send a request, with a body as JSON. Redirects are not followed."""
    parts, tls = urlsplit(url), any_certificate()
    headers = {"Host": parts.netloc, **({"Content-Type": "application/json"} if body else {})}
    if machine:
        headers["Edge-Test-Machine"] = machine
    if is_admin and TOKEN_FILE:
        headers["Authorization"] = "Bearer " + Path(TOKEN_FILE).read_text().strip()
    if is_admin and CERT_FILE:
        tls.load_cert_chain(CERT_FILE, KEY_FILE)
    target = parts._replace(scheme="", netloc="").geturl()
    try:
        with closing(http.client.HTTPConnection(parts.netloc)) as connection:
            connection.sock = connect(url)
            if parts.scheme == "https":
                connection.sock = tls.wrap_socket(connection.sock, server_hostname=parts.hostname)
            connection.request(method, target, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            return Response(url, response.status, response.headers, response.read(BODY_MAX))
    except (OSError, http.client.HTTPException) as error:
        raise AttemptError(f"{shown(url)}: {error}") from None


def pods() -> list[str]:
    """The admin URLs of all pods, ready or not."""
    found: dict[str, None] = {}
    for one in HEADLESS.split(","):
        host, _, port = one.rpartition(":")
        try:
            answers = socket.getaddrinfo(host.strip("[]"), int(port), type=socket.SOCK_STREAM)
        except OSError as error:
            raise AttemptError(f"{host} does not resolve: {error}") from None
        for family, *_, address in answers:
            name = f"[{address[0]!s}]" if family is socket.AF_INET6 else str(address[0])
            found[f"{SCHEME}://{name}:{port}"] = None
    if REPLICAS and len(found) != REPLICAS:
        raise AttemptError(f"found {len(found)} pods, expected {REPLICAS}: {', '.join(found)}")
    return list(found)


def admin(pod: str, path: str, body: object = None) -> dict[str, Any]:
    """Send a request to the admin port of a pod."""
    response = request(pod + path, body, method="POST" if body else "GET", is_admin=True)
    if response.status not in (200, 202):
        raise AttemptError(str(response))
    answer: dict[str, Any] = json.loads(response.body)
    return answer


def members() -> str:
    """Every pod sees the same members alive: all pods, and perhaps members outside the release."""
    every = pods()
    answers = {pod: admin(pod, "/v1/members") for pod in every}
    own = {answer["self"] for answer in answers.values()}
    seen = {
        pod: sorted(one["name"] for one in answer["members"] if one["status"] == "alive")
        for pod, answer in answers.items()
    }
    for pod, alive in seen.items():
        if not own <= set(alive):
            missing = ", ".join(sorted(own - set(alive)))
            raise AttemptError(f"{pod} does not see all {len(every)} pods alive: {missing} missing")
        if alive != seen[every[0]]:
            raise AttemptError(
                f"{pod} sees {', '.join(alive)} alive; {every[0]}: {', '.join(seen[every[0]])}"
            )
    alive = seen[every[0]]
    return f"each of {len(every)} pods sees the same {len(alive)} alive: {', '.join(alive)}"


def check_node(url: str, *, is_public: bool = False) -> None:
    """A node answers at this URL, and sends viewers where they can go. This needs neither an origin nor a token."""
    if is_public and url.startswith("https:"):
        verify_certificate(url)
    response = request(f"{url}/v1/route?path=/&format=json")
    if response.status != 200 or b'"node"' not in response.body:
        raise AttemptError(f"{response}, not with the choice of a node")
    chosen = json.loads(response.body)["url"]
    host = urlsplit(chosen).hostname or ""
    if IS_EXPOSED and host in (urlsplit(pod).hostname for pod in pods()) and not ip_address(host).is_global:
        raise AttemptError(
            f"viewers are sent to {shown(chosen)}, which only the cluster can reach: "
            "set domain to the name that they use"
        )


def is_reachable(url: str) -> bool:
    """Whether a public URL can be reached from here. If so, it must lead to a node."""
    try:
        check_node(url, is_public=True)
    except UnreachableError:
        return False
    return True


def check_viewer_address(url: str) -> None:
    """The node behind a public URL takes no proxy for the viewer."""
    response = request(f"{url}/v1/echo")
    if response.status != 200 or b'"ignored_headers"' not in response.body:
        return  # an older image, or a route without this path
    echo = json.loads(response.body)
    if echo["ignored_headers"] and echo["from_trusted_proxy"]:
        raise AttemptError(
            f"the proxy at {url} names viewers in {echo['ignored_headers'][0]}, which the pods do not read: "
            "let it and config.routing.address_header use the same header"
        )
    if echo["ignored_headers"] or echo.get("address_is_proxy"):
        raise AttemptError(
            f"at {url}, the pods take the proxy {echo['address']} for the viewer: list all proxies and "
            'load balancers in config.routing.trusted_proxies (REFERENCE.md, "Trusted proxies")'
        )


def check_local_proxy() -> str:
    """If this machine has a proxy, the Service leads to no other."""
    answers: list[bytes] = []
    for _ in range(PROXY_CONNECTIONS_MAX):
        answers.append(request(f"{PROXY}/v1/ready", machine=MACHINE).body)
        if b"same" in answers and b"other" in answers:
            raise AttemptError(
                f"{MACHINE} has a proxy, but {PROXY} also leads to other machines, whose loss would stall viewers. "
                "The network plugin ignores PreferSameNode: set proxy.localOnly to true"
            )
        if answers.count(b"same") == PROXY_ANSWERS:
            return f"{PROXY} leads to the proxy of this machine"
    return f"PreferSameNode is not checked, because no proxy on {MACHINE} has answered"


def play(url: str) -> str:
    """Request the path as a player does: follow redirects and HLS playlists up to a segment."""
    url, is_playing = url + PATH, False
    for _ in range(STEPS_MAX):
        response = request(url)
        uris = re.findall(r"^[^#\s]\S*", response.body.decode("utf-8-sig", "replace"), re.MULTILINE)
        if response.status in (301, 302, 303, 307, 308):
            url = urljoin(url, response.headers["Location"])
        elif response.status == 200 and b"#EXTM3U" in response.body[:10] and uris:
            url, is_playing = urljoin(url, uris[-1]), True
        elif (
            response.status == 200
            or (response.body.startswith(REFUSALS) and not is_playing)
            or not HAS_ORIGIN
            or not (PATH_EXISTS or is_playing or response.status >= 500)
        ):
            return str(response)
        else:
            raise AttemptError(str(response))
    raise AttemptError(f"{shown(url)}: no segment after {STEPS_MAX} playlists and redirects")


def route() -> str:
    """Each address of the release leads to a node, the stream plays, and proxies are set up right.

    Public addresses may not be reachable from inside the cluster. But if one is, all must work.
    """
    check_node(SERVICE)
    answers = [admin(pod, "/v1/members") for pod in pods()]
    nodes = [
        one["public"].rstrip("/")
        for seen in answers
        for one in seen["members"]
        if one["name"] == seen["self"]
    ]
    public, private = (ENTRIES + nodes, []) if PODS_ARE_PUBLIC else (ENTRIES, nodes)
    with ThreadPoolExecutor(32) as threads:
        list(threads.map(check_node, private))
        found = dict(zip(public, threads.map(is_reachable, public), strict=True))
    reached, missed = ([url for url in public if found[url] is wanted] for wanted in (True, False))
    if reached and missed:
        raise AttemptError(f"{reached[0]} is reachable, but these are not: {', '.join(missed)}")
    # Without `/v1/route`, a node does not redirect to addresses that cannot be reached.
    inside = SERVICE if PODS_ARE_PUBLIC and missed else f"{SERVICE}/v1/route"
    starts = [f"{url}/v1/route" for url in ENTRIES if url in reached] or [inside]
    skipped = [f"not requested, because not reachable from here: {', '.join(missed)}"] if missed else []
    played = [*map(play, starts)]
    if not TRUSTS_NOBODY:
        for url in reached:
            check_viewer_address(url)
    return "\n".join([*played, *skipped, *([check_local_proxy()] if PROXY else [])])


def purge() -> str:
    """All pods acknowledge a purge that one pod receives."""
    every = pods()
    own = {admin(pod, "/v1/members")["self"] for pod in every}
    made = admin(every[0], "/v1/purge", {"prefix": "/helm-test/", "ttl_s": 60})
    until = time.monotonic() + RESPONSE_TIMEOUT_S
    reached: list[str] = []
    while time.monotonic() < until:
        for one in admin(every[0], "/v1/events")["events"]:
            if one["key"] == made["key"] and one["time"] >= made["time"]:
                reached = one["reached"]
        if own <= set(reached):
            return f"purge acknowledged by all {len(every)}: {', '.join(sorted(own))}"
        time.sleep(RETRY_S / 5)
    raise AttemptError(f"purge not acknowledged by {', '.join(sorted(own - set(reached)))}")


CHECKS: dict[str, Callable[[], str]] = {"members": members, "route": route, "purge": purge}


def main(name: str) -> int:
    """Run a test until it succeeds or times out; return the exit status."""
    until = time.monotonic() + TIMEOUT_S
    while True:
        try:
            print(CHECKS[name]())
        except AttemptError as error:
            if time.monotonic() > until:
                print(f"{name}: {error}", file=sys.stderr)
                return 1
            time.sleep(RETRY_S)
        else:
            return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
