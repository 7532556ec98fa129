"""The phase `authorize` in a worker, with the keys and services that the main process has read."""

import time
from pathlib import Path

from edge.config.sizing import sized_viewers
from edge.http.cmcd import cmcd_argument, session_id
from edge.http.request import Request
from edge.http.response import Response
from edge.net.machine import read_machine
from edge.nginx.addresses import AllowedAddresses
from edge.nginx.authorize import answer
from edge.nginx.protocol import ADDRESS_FILE, URI
from edge.nginx.revoked import RevokedIds
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers.cache import WorkerCache
from edge.nginx.workers.counting import LogCounter
from edge.nginx.workers.counts import move_by_label
from edge.nginx.workers.messages import Rules, Setup, WorkerReport
from edge.public.authorization import Authorizer
from edge.public.signing.guard import TokenGuard
from edge.public.signing.uris import SignedUris
from edge.public.signing.verifier import Verifiers
from edge.public.viewers.geo import Locator
from edge.public.viewers.restrictions import PlaceGuard


class WorkerAccess:
    """Checks the tokens and addresses of a worker's viewers. Only a node with services or signed URLs has it."""

    def __init__(self, setup: Setup, local: WorkerCache, locator: Locator, counter: LogCounter) -> None:
        config = setup.config
        folder = SharedFolder(Path(config.nginx.folder))
        protection = local.rules.protection
        viewers = sized_viewers(config, read_machine())
        self._local = local
        self._counter = counter
        self._verifiers = Verifiers(
            config.signing,
            lambda: time.time() - local.rules.clock_error_s,
            viewers // local.rules.workers,
            reads_files=False,
        )
        uris = SignedUris(
            config.signing,
            config.public.scheme,
            setup.member.public,
            lambda: local.rules.node_urls,
            local.cache.services,
        )
        self._tokens = TokenGuard(
            self._verifiers, uris, protection, lambda: local.rules.ring, RevokedIds(folder)
        )
        self._places = PlaceGuard(locator, protection.restricted)
        self._allowed = AllowedAddresses(folder, setup.number, viewers)
        self._reported_tokens = 0
        self.authorizer = Authorizer(self._places, self._tokens)

    def update(self, rules: Rules) -> None:
        """Use new rules."""
        self._places.update(rules.protection.restricted)
        self._verifiers.use_contents(rules.keys)
        self._tokens.update_services(rules.protection)
        self._tokens.is_informed = rules.has_revocations

    def answer_auth_request(self, question: Request) -> Response:
        """The answer to nginx's question whether a viewer may get an object from its cache."""
        place_rules = self._places.rules  # a thread may read a new database meanwhile
        response, allows_address = answer(
            self.authorizer,
            self._local.cache.services,
            question,
            may_store=not self._local.rules.is_volume_full,
        )
        if allows_address:
            self._allowed.add(question.headers.get(ADDRESS_FILE, ""), place_rules, time.monotonic())
        self._counter.counts.authorized += 1
        if response.refusal:
            session = session_id(cmcd_argument(question.headers.get(URI, "").partition("?")[2]), "")
            self._counter.requests.on_refused(
                session or question.viewer, question.address, question.user_agent, response.refusal
            )
        return response

    def forget_outdated(self) -> None:
        """Remove the files of addresses that no longer count."""
        self._allowed.remove_outdated(self._places.rules, time.monotonic())

    def add_to(self, report: WorkerReport) -> None:
        """Enter what has happened since the last report."""
        move_by_label(report.counts.refused_places, self._places.refused)
        move_by_label(report.counts.refused_tokens, self._tokens.refused)
        report.counts.verified_tokens = self._verifiers.verified - self._reported_tokens
        self._reported_tokens = self._verifiers.verified
