"""Writes the files from which nginx takes its changing rules: services, certificates, secrets and flags."""

import logging
import time

from edge.config import Config
from edge.decide.overload.policy import RETRY_AFTER_S
from edge.gossip import GossipNode
from edge.net.tls import PublicTls
from edge.nginx import protocol
from edge.nginx.flags import FlagFiles
from edge.nginx.secret_files import CertificateFiles, SecretsFile, TicketFiles
from edge.nginx.services import ServicesFile
from edge.nginx.shared_folder import SharedFolder
from edge.nginx.status import StubStatus
from edge.public.authorization import Authorizer
from edge.public.overload.protection import Overload

log = logging.getLogger(__name__)


class RuleFiles:
    """The files in a `folder`. nginx's `status` says which versions it has read."""

    def __init__(
        self,
        folder: SharedFolder,
        status: StubStatus,
        *,
        overload: Overload,
        authorizer: Authorizer,
        gossip: GossipNode,
        tls: PublicTls,
        config: Config,
    ) -> None:
        self.flags = FlagFiles(folder)
        self.services = ServicesFile(folder)
        self.secrets = SecretsFile(folder)
        self._folder = folder
        self._status = status
        self._overload = overload
        self._guard = authorizer.tokens
        self._gossip = gossip
        self._certificates = tls.copies
        self._certificate_files = CertificateFiles(folder)
        self._tickets = (
            TicketFiles(folder, config.node.name, tls.default_pem) if config.nginx.tls_tickets else None
        )
        self._written_secrets: object = ()  # unlike any, so that flags of earlier processes are removed
        self._knew_services = False  # whether nginx has had the current services since this process started

    @property
    def lacks_certificates(self) -> bool:
        """Whether services have certificates that nginx has never read."""
        return not self._knew_services and bool(self.services.protection.table.certificate_owners)

    def update(self) -> None:
        """Write what has changed."""
        try:
            self._update_secrets()
            self._update_flags()
            self._write_included()
            if self._tickets:
                self._tickets.write(time.time())
        except OSError as error:
            log.warning("%s cannot be used: %s", self._folder.root, error.strerror)

    def _update_secrets(self) -> None:
        current = self._guard.seals.secrets if self._guard else None
        has_right_time = not self._gossip.clock_error_s  # nginx checks seals by the machine's clock
        if (current, has_right_time) != self._written_secrets:
            self.flags.set_only(protocol.SECRET_FLAG, current if current and has_right_time else ())
            self.secrets.update(current.values() if current else ())
            self._written_secrets = (current, has_right_time)

    def _update_flags(self) -> None:
        policy = self._overload.policy
        self.flags.set(protocol.LONG_RETRY_FLAG, policy.retry_after_s > RETRY_AFTER_S)
        self.flags.set(protocol.RECORDED_FLAG, policy.shed_recorded)
        self.flags.set(protocol.CAPPED_FLAG, self._overload.caps.zone_kbps is not None)

    def _write_included(self) -> None:
        now = time.monotonic()
        status = self._status
        self._certificate_files.write(self._certificates())  # before the services that need them
        if status.is_up and status.services == self.services.version:
            self._knew_services = True
            self._certificate_files.remove_unused()
        for file, version in ((self.services, status.services), (self.secrets, status.secrets)):
            file.write(now)
            if status.is_up:
                file.warn_if_unread(version, now)
