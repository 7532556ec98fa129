"""The secrets with which nginx checks the seals of tokens in paths (`edge.public.signing.seals`).

This process writes the secrets to a file that nginx reads when it reloads. A secret counts only while its flag file
exists, so one that is withdrawn needs no reload. Without a valid seal nginx asks about the token beside it.
"""

import hashlib
from collections.abc import Collection
from typing import TYPE_CHECKING

from edge.nginx.included_file import IncludedFile
from edge.nginx.rendering import render_template
from edge.nginx.services import NO_SERVICE
from edge.nginx.shared_folder import SharedFolder

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.seals import Secret


class SecretsFile(IncludedFile):
    """The secrets, by service and id."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.secrets, "$edge_secrets", "asks about every token")

    def update(self, secrets: Collection[Secret]) -> None:
        """Use these secrets; `write` has to follow."""
        ordered = sorted(secrets, key=lambda secret: secret.ident)
        by_service = [
            (name, secret)
            for secret in ordered
            for name in ((secret.service, f"@{secret.service}") if secret.service else ("", NO_SERVICE))
        ]
        version = hashlib.sha256(" ".join(secret.ident for secret in ordered).encode()).hexdigest()[:32]
        text = render_template("secrets.conf", secrets=by_service) if secrets else ""
        self.set_text(version if secrets else "", text)
