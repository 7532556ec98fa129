"""Renders nginx's configuration from settings."""

from edge.config import Source, load
from edge.nginx.config import render
from edge.nginx.launch import nginx_version
from edge.nginx.modules import for_build

USED = {"node.name": "pune", "cache.backend": "nginx", "nginx.folder": "/shared"}
TLS = {"public__tls_cert_file": "/tls.crt", "public__tls_key_file": "/tls.key"}


def rendered(**settings):
    settings = {name.replace("__", "."): value for name, value in settings.items()}
    return render(load(Source.flags({**USED, **settings})))


def for_installed_nginx(text):
    version = nginx_version()
    return for_build(text, version) if version else text
