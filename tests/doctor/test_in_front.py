"""The doctor with a real nginx or HAProxy in front of a node."""

import pytest

from doctor.streams import DASH, HLS, SITE, all_at_another_cdn, faults, findings, has, only_fault, service
from edge.config import TOKEN_FIELD
from edge.demo.reserved_ports import reserve_port
from edge.public.signing.container import claim_for_prefix
from needs import needs
from nginx.site import Site, backend
from programs import Process
from wait import until

pytestmark = pytest.mark.integration

DEFAULTS = "defaults\n mode http\n timeout connect 30s\n timeout client 30s\n timeout server 30s\n"
TRUSTED, UNTRUSTED = "127.0.0.8", "127.0.0.9"
NAMES_VIEWER = "option forwardfor"
# A mock of Google's load balancer, which names its own address after the viewer's.
MOCK_GOOGLE = "http-request set-header X-Forwarded-For %[src],"
# The address from which a proxy connects, whether it has TLS, its rules, and the one fault.
PROXIES = [
    (TRUSTED, True, [NAMES_VIEWER, "http-request set-header X-Forwarded-Proto https"], ()),
    (TRUSTED, True, [NAMES_VIEWER], ("the node sees http", "X-Forwarded-Proto")),
    (UNTRUSTED, False, [NAMES_VIEWER], ("problem proxy", f"add {UNTRUSTED} or its network to routing.trusted_proxies")),
    (TRUSTED, False, ["http-request set-header Forwarded for=%[src]"], ("problem proxy", "routing.address_header")),
    (TRUSTED, False, [MOCK_GOOGLE + "34.0.0.1"], ("problem proxy", "add 34.0.0.1 or its network")),
    (TRUSTED, False, [MOCK_GOOGLE + TRUSTED], ()),
    (TRUSTED, False, [NAMES_VIEWER, "http-request set-header X-Forwarded-For %[src]:%[src_port]"], ()),
    (UNTRUSTED, False, ["mode tcp"], ("warning proxy", f"sees {UNTRUSTED}", "public.proxy_protocol_bind")),
    (TRUSTED, False, [NAMES_VIEWER, "http-request deny if METH_OPTIONS"], ("preflight has the status 403",)),
    (TRUSTED, False, [NAMES_VIEWER, "http-response add-header Access-Control-Allow-Origin *"], ("several values",)),
    (TRUSTED, False, [NAMES_VIEWER, "http-request set-uri %[path]?id=%[uuid] if { path_end .m4s }"], ("no copy",)),
]  # fmt: skip


@needs("haproxy")
async def test_proxies(running, recording, authority, tmp_path):
    recording.playlist_headers = {"Cache-Control": "max-age=600"}
    node = await running.start("pune", routing__trusted_proxies=TRUSTED)
    (tmp_path / "both.pem").write_bytes(
        b"".join(one.read_bytes() for one in authority.sign("proxy", "127.0.0.1"))
    )
    text, urls = DEFAULTS, []
    for source, has_tls, rules, _ in PROXIES:
        bind = f"127.0.0.1:{reserve_port()}"
        urls.append(f"http{'s' * has_tls}://{bind}{HLS}")
        server = f"server node {node.member.public.removeprefix('http://')} source {source}"
        text += (
            "\n ".join(
                [f"listen p{len(urls)}", f"bind {bind}{' ssl crt both.pem' * has_tls}", *rules, server]
            )
            + "\n"
        )
    (tmp_path / "haproxy.cfg").write_text(text)
    haproxy = Process("haproxy", tmp_path, "haproxy", "-W", "-db", "-f", "haproxy.cfg", cwd=tmp_path)
    try:
        await haproxy.wait_for_output("Loading success")
        for url, (*_, parts) in zip(urls, PROXIES, strict=True):
            found = faults(await findings(url, site=SITE, ca=authority.ca_file))
            assert [has(one, *parts) for one in found] == [True] * bool(parts), found
    finally:
        haproxy.stop()


@needs("nginx")
async def test_nginx_as_the_cache(running, origin, recording, signer, http, tmp_path):
    recording.playlist_headers = {"Cache-Control": "max-age=600"}
    settings = service(tmp_path, "signing = true") | {"signing__keys_file": str(signer.file)}
    site = Site(tmp_path / "shared", origin.url, http, **settings)
    await site.start_nginx(by_script=True)
    try:
        node = await site.start_node(running)
        await until(lambda: backend(node).files.services.version == backend(node).status.services)
        token = f"{TOKEN_FIELD}={signer.token(cdniuc=claim_for_prefix(f'{site.url}/live/'))}"
        for entry in (
            f"{HLS}?{token}",
            f"/v1/route{HLS}?{token}",
            f"{DASH}?{token}",
            f"/live/a/index.m3u8?{token}",
        ):
            lines = await findings(site.url + entry, node.member.admin, site=SITE)
            assert faults(lines) == []
            assert has("\n".join(lines), "is a hit", "this machine as 127.0.0.1")
        assert has(await only_fault(site.url + HLS), "the token is missing")
        recording.media_headers = {"Cache-Control": "max-age=600", "Vary": "Accept-Language"}
        fault = await only_fault(f"{site.url}/live/varied/main.m3u8?{token}")
        assert has(fault, "nginx does not store", "/live/varied/v/0.m4s", "Vary")
        recording.media_headers = {"Set-Cookie": "lb=1"}
        assert has(await only_fault(f"{site.url}/live/cookie/main.m3u8?{token}"), "sets a cookie (lb)")
    finally:
        await site.stop_nginx()


@needs("nginx")
async def test_behind_nginx_only_the_doctor_avoids_the_share_of_a_cdn(
    running, origin, recording, http, tmp_path
):
    recording.playlist_headers = {"Cache-Control": "max-age=600"}
    site = Site(tmp_path / "shared", origin.url, http, **all_at_another_cdn(tmp_path))
    await site.start_nginx(by_script=True)
    try:
        node = await site.start_node(running)
        await until(lambda: backend(node).files.services.version == backend(node).status.services)
        for entry in (HLS, DASH, f"/v1/route{HLS}", f"/v1/route?path={HLS}"):
            lines = await findings(site.url + entry)
            assert faults(lines) == []
            assert has("\n".join(lines), "Played 2 renditions", "is a hit")
            viewer = {"User-Agent": f"player of {entry}"}
            async with http.get(site.url + entry, headers=viewer, allow_redirects=False) as response:
                assert response.headers["Edge-Route"].startswith("present; "), entry
    finally:
        await site.stop_nginx()
