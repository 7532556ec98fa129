"""TLS sessions resume at other nodes, with keys that change every day."""

import ssl
import time
from contextlib import AsyncExitStack

import pytest

from edge.net.tls_tickets import DAY_S, ticket_keys
from edge.nginx.secret_files import TicketFiles
from edge.nginx.shared_folder import SharedFolder
from needs import needs
from nginx.site import Site
from tls_sessions import resumes
from wait import until


@pytest.mark.integration
@needs("nginx")
async def test_session_resumes_at_another_node_until_its_key_is_too_old(
    origin, http, authority, running, tmp_path
):
    cert, key = authority.sign("zone", "127.0.0.1")
    files = {"cert": cert, "key": key, "ca": authority.ca_file}
    settings = {f"public__tls_{name}_file": str(path) for name, path in files.items()}
    first, second = sites = [
        Site(tmp_path / name, origin.url, http, node__name=name, nginx__tls_tickets="true", **settings)
        for name in ("pune", "delhi")
    ]
    async with AsyncExitStack() as stack:
        for site in sites:
            site.tls = ssl.create_default_context(cafile=authority.ca_file)
            await site.start_nginx(by_script=True, LOOK_EVERY_S="0.1")
            stack.push_async_callback(site.stop_nginx)
        assert not resumes(first.url, second.url, authority.ca_file)
        for site in sites:
            await site.start_node(running)
        await until(lambda: resumes(first.url, second.url, authority.ca_file))
        await until(lambda: resumes(second.url, first.url, authority.ca_file, ssl.TLSVersion.TLSv1_2))
        TicketFiles(SharedFolder(tmp_path / "delhi"), "delhi", key.read_bytes).write(time.time() + 3 * DAY_S)
        await until(lambda: not resumes(first.url, second.url, authority.ca_file))
    assert [file.stat().st_mode & 0o777 for file in tmp_path.glob("pune/ticket*")] == [0o600] * 4


def test_nodes_change_keys_at_different_times_and_read_each_others_tickets(authority, tmp_path):
    _, key = authority.sign("zone", "127.0.0.1")
    folder = SharedFolder(tmp_path)

    def keys_at(name, hour):
        TicketFiles(folder, name, key.read_bytes).write(20_000 * DAY_S + 3600 * hour)
        lines = folder.tickets_conf.read_text().splitlines()[1:]
        return [(tmp_path / line.split()[1].rstrip(";")).read_bytes() for line in lines]

    names = [f"pune-{number}" for number in range(8)]
    assert [len({keys_at(name, hour)[0] for name in names}) for hour in (6, 12)] == [2, 1]
    for hour in range(0, 24, 3):  # with clocks that differ by half a day
        rings = [keys_at(name, hour + error) for name in names for error in (0, 12)]
        assert all(ring[0] in other for ring in rings for other in rings)


def test_keys_depend_on_the_private_key_alone(authority):
    cert, key = (file.read_bytes() for file in authority.sign("zone", "127.0.0.1"))
    _, other = authority.sign("other", "127.0.0.1")
    assert ticket_keys(cert, 0) is None
    assert ticket_keys(cert + key, 0) == ticket_keys(key.replace(b"\n", b"\r\n"), 0)
    assert len({*ticket_keys(key, 0), *ticket_keys(cert + other.read_bytes(), 0)}) == 6
