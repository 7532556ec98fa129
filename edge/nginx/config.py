"""The values for `templates/nginx.conf.j2`, from the settings of the node and the limits of the machine."""

import hashlib
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote, urlsplit

from edge.cache.settings import PATIENT_S
from edge.config import TOKEN_FIELD, Config
from edge.config.services import DEFAULT_CERTIFICATE, QueryRule
from edge.config.sizing import Machine, capacity_warning, size_nginx, sized_viewers
from edge.decide.overload.policy import REFUSALS, RETRY_AFTER_S
from edge.http import cors, marks
from edge.http.keys import MEDIA_SUFFIXES, SLICE_BYTES
from edge.http.request import QUESTION_PREFIX, READY_PATH, STEERING_PREFIX
from edge.model import Address
from edge.net.machine import read_machine
from edge.nginx import flags, keys, modules, pacing
from edge.nginx.folders import filling_workers
from edge.nginx.rendering import render_template
from edge.nginx.services import prefix_pattern
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.status import digest_of_prefixes
from edge.playlists import variables
from edge.public.port.connections import idle_timeout_s
from edge.public.viewers.echo import CONNECTION_HEADER, ECHO_PATH
from edge.state.networks import parse_network
from edge.wire.peer_auth import HEADER as PEER_HEADER

# The node cannot know the limits of nginx, which may run in another container.
_ANY_MACHINE = Machine(cores=4, memory_bytes=1 << 40, open_files=1 << 30)


def render(config: Config, machine: Machine | None = None) -> str:
    """The complete configuration, by default for this machine."""
    return _render(config, machine or read_machine(), digest_of_rules(config))


def digest_of_rules(config: Config) -> str:
    """Stands for all that this version and these settings put into the configuration, on any machine."""
    # Without IPv6, `edge nginx` replaces this address. Only that command needs the user.
    public = replace(config.public, bind=config.public.bind.replace("[::]", "0.0.0.0"))  # noqa: S104
    shared = replace(config, public=public, nginx=replace(config.nginx, user=""))
    return hashlib.sha256(_render(shared, _ANY_MACHINE, "").encode()).hexdigest()[:16]


def _render(config: Config, machine: Machine, rules_digest: str) -> str:
    public = config.public
    routing = config.routing
    proxies = {parse_network(network, "routing.trusted_proxies"): None for network in routing.trusted_proxies}
    return render_template(
        "nginx.conf",
        config=config,
        folder=SharedFolder(Path(config.nginx.folder)),
        sizing=(sizing := size_nginx(config, machine)),
        viewers=sized_viewers(config, machine),
        filling_workers=filling_workers(config, sizing.workers),
        capacity_warning=capacity_warning(config, machine),
        addresses=listen_addresses(public.bind, "public.bind"),
        proxied_addresses=listen_addresses(public.proxy_protocol_bind, "public.proxy_protocol_bind"),
        status_address=Address.parse(config.nginx.status_bind, "nginx.status_bind"),
        advertised_port=urlsplit(public.advertise or f"//{public.bind}").port,
        advertised_prefix=quote(urlsplit(public.advertise).path.rstrip("/"), safe="/%"),
        trusted_proxies=list(proxies),
        idle_timeout_s=idle_timeout_s(config),
        signed_prefixes=[prefix_pattern(prefix) for prefix in config.signing.required_prefixes],
        signed_digest=digest_of_prefixes(config),
        rules_digest=rules_digest,
        recorded_prefixes=[prefix_pattern(prefix) for prefix in config.nginx.recorded],
        query_patterns=keys.query_patterns(QueryRule.parse("all")),
        # What nginx has to do just as the node does.
        cors=cors,
        flags=flags,
        keys=keys,
        marks=marks,
        modules=modules,
        pacing=pacing,
        PATIENT_S=PATIENT_S,
        CONNECTION_HEADER=CONNECTION_HEADER,
        DEFAULT_CERTIFICATE=DEFAULT_CERTIFICATE,
        ECHO_PATH=ECHO_PATH,
        MEDIA_SUFFIXES=sorted(MEDIA_SUFFIXES),
        PEER_HEADER=PEER_HEADER,
        QUESTION_PREFIX=QUESTION_PREFIX,
        READY_PATH=READY_PATH,
        REFUSALS=REFUSALS,
        RETRY_AFTER_S=RETRY_AFTER_S,
        SLICE_BYTES=SLICE_BYTES,
        STEERING_PREFIX=STEERING_PREFIX,
        TOKEN_FIELD=TOKEN_FIELD,
        VARIABLES_FIELD=variables.FIELD,
    )


def listen_addresses(bind: str, field: str) -> list[Address]:
    """The addresses to listen on. nginx takes only IPv6 at `::`."""
    if not bind:
        return []
    address = Address.parse(bind, field)
    return [address, Address("0.0.0.0", address.port)] if address.host == "::" else [address]  # noqa: S104
