"""A client that offers one server the TLS session that it has from another."""

import socket
import ssl
from urllib.parse import urlsplit

from wait import PATIENCE_S


def resumes(first_url, second_url, ca_file, version=ssl.TLSVersion.TLSv1_3):
    """Whether the second server resumes a session of the first."""
    context = ssl.create_default_context(cafile=ca_file)
    context.maximum_version = version
    session = None
    for url in map(urlsplit, (first_url, second_url)):
        with (
            socket.create_connection((url.hostname, url.port), PATIENCE_S) as plain,
            context.wrap_socket(plain, server_hostname=url.hostname, session=session) as connection,
        ):
            connection.sendall(b"not a request\r\n\r\n")  # needs no node; tickets come before the answer
            assert connection.recv(1)
            session = connection.session
            is_resumed = connection.session_reused
    return is_resumed
