"""Signed URLs in a worker, with the keys and services that the main process has read."""

import time
from pathlib import Path

from edge.http.request import Request
from edge.http.services import ServiceIndex
from edge.nginx.authorize import Answer, answer
from edge.nginx.revoked import RevokedIds
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.workers.messages import Rules, Setup
from edge.public.authorization import Authorizer
from edge.public.signing.guard import TokenGuard
from edge.public.signing.uris import SignedUris
from edge.public.signing.verifier import Verifiers


class WorkerTokens:
    """Checks the tokens of a worker's viewers."""

    def __init__(self, setup: Setup, rules: Rules, services: ServiceIndex) -> None:
        config, self._rules, self._services = setup.config, rules, services
        viewers = config.node.capacity // rules.workers
        self._verifiers = Verifiers(
            config.signing, lambda: time.time() - self._rules.clock_error_s, viewers, reads_files=False
        )
        uris = SignedUris(
            config.signing, config.public.scheme, setup.member.public, lambda: self._rules.node_urls, services
        )
        revoked = RevokedIds(SharedFolder(Path(config.nginx.folder)))
        self.guard = TokenGuard(self._verifiers, uris, rules.protection, lambda: self._rules.ring, revoked)
        self._reported = 0

    def update(self, rules: Rules) -> None:
        """Use a new rules of the main process."""
        self._rules = rules
        self._verifiers.use_contents(rules.keys)
        self.guard.update_services(rules.protection)

    def answer(self, authorizer: Authorizer, question: Request, *, may_store: bool) -> Answer:
        """The answer to nginx's question about a viewer."""
        return answer(authorizer, self._services, question, may_store=may_store)

    def take_verified(self) -> int:
        """The number of signatures that were verified since the last call."""
        before, self._reported = self._reported, self._verifiers.verified
        return self._reported - before
