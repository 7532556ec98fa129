"""Writes the files from which nginx takes its changing rules: services, certificates, secrets and flags."""

import logging
import time
from dataclasses import KW_ONLY, dataclass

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


@dataclass(eq=False, repr=False)
class RuleFiles:
    """The files in a `folder`. nginx's `status` says which versions it has read."""

    folder: SharedFolder
    status: StubStatus
    _: KW_ONLY
    overload: Overload
    authorizer: Authorizer
    gossip: GossipNode
    tls: PublicTls
    config: Config

    def __post_init__(self) -> None:
        self.flags = FlagFiles(self.folder)
        self.services = ServicesFile(self.folder)
        self.secrets = SecretsFile(self.folder)
        self._certificate_files = CertificateFiles(self.folder)
        self._tickets = None
        if self.config.nginx.tls_tickets:
            self._tickets = TicketFiles(self.folder, self.config.node.name, self.tls.default_pem)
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
            log.warning("%s cannot be used: %s", self.folder.root, error.strerror)

    def _update_secrets(self) -> None:
        current = self.authorizer.tokens.seals.secrets if self.authorizer.tokens else None
        has_right_time = not self.gossip.clock_error_s  # nginx checks seals by the machine's clock
        if (current, has_right_time) != self._written_secrets:
            self.flags.set_only(protocol.SECRET_FLAG, current if current and has_right_time else ())
            self.secrets.update(current.values() if current else ())
            self._written_secrets = (current, has_right_time)

    def _update_flags(self) -> None:
        policy = self.overload.policy
        self.flags.set(protocol.LONG_RETRY_FLAG, policy.retry_after_s > RETRY_AFTER_S)
        self.flags.set(protocol.RECORDED_FLAG, policy.shed_recorded)
        self.flags.set(protocol.CAPPED_FLAG, self.overload.caps.zone_kbps is not None)

    def _write_included(self) -> None:
        now = time.monotonic()
        status = self.status
        self._certificate_files.write(self.tls.copies())  # before the services that need them
        if status.is_up and status.services == self.services.version:
            self._knew_services = True
            self._certificate_files.remove_unused()
        for file, version in ((self.services, status.services), (self.secrets, status.secrets)):
            file.write(now)
            if status.is_up:
                file.warn_if_unread(version, now)
