"""Tokens in paths, in nginx's configuration: nginx checks their seals itself (`edge.public.signing.seals`).

This process writes the secrets to a file that nginx reads when it reloads. A secret counts only while its flag file
exists, so one that is withdrawn needs no reload. Without a valid seal nginx asks about the token beside it.
"""

import hashlib
from collections.abc import Collection
from typing import TYPE_CHECKING

from edge.http.marks import SEALED, TOKEN_FIELDS, TOKEN_MARK
from edge.nginx import flags, modules
from edge.nginx.included_file import IncludedFile, include
from edge.nginx.services import NO_SERVICE
from edge.nginx.shared_folder import SharedFolder

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.seals import Secret

FLAG_PREFIX = "secret-"
_FIELDS = {name: f"$edge_token_{name}" for name in TOKEN_FIELDS}
_IDS = ("ident", "subscriber")
_MAP = 'map "$edge_service $edge_token_secret_id" $edge_secret'


def http_directives(folder: SharedFolder) -> list[str]:
    """The directives in the `http` block."""
    sealed = SEALED.format_map(
        _FIELDS | {"secret": "$edge_secret", "folder": "$edge_scope$edge_token_folder"}
    )
    checks = [
        "secure_link $edge_token_seal,$edge_token_expires;",
        f'secure_link_md5 "{sealed}";',
        'map "$secure_link $edge_secret" $edge_checked_secret { default ""; "~^1 ." $edge_token_secret_id; }',
    ]
    return [
        'map "" $edge_secrets { default ""; }',
        f'{_MAP} {{ default ""; }}',
        include(folder.secrets),
        'map "" $edge_checked_secret { default ""; }',
        *modules.needing(modules.SEAL, checks),
        'map $edge_token_secret_id $edge_seal_secret { default $edge_checked_secret; "" ""; }',
        *(
            f'map $edge_sealed$edge_revoked $edge_file_of_{name} {{ default ""; 11 {folder.revoked}/{_FIELDS[name]}; }}'
            for name in _IDS
        ),
    ]


def server_directives(folder: SharedFolder) -> list[str]:
    """The directives that remove a token from the path, and set `$edge_sealed` if its seal is valid and not revoked."""
    fields = r"\.".join(f"(?<edge_token_{name}>{pattern})" for name, pattern in TOKEN_FIELDS.items())
    token = rf"^(?<edge_token_folder>.*?/){TOKEN_MARK}{fields}/(?<edge_below_token>.*)\z"
    return [
        f'rewrite "{token}" $edge_token_folder$edge_below_token;',
        'set $edge_sealed "";',
        f"if (-f {folder.flags}/{FLAG_PREFIX}$edge_seal_secret) {{ set $edge_sealed 1; }}",
        'set $edge_revoked "";',
        f"if (-f {folder.flags}/{flags.REVOKED}) {{ set $edge_revoked 1; }}",
        *(f'if (-f $edge_file_of_{name}) {{ set $edge_sealed ""; }}' for name in _IDS),
    ]


class SecretsFile(IncludedFile):
    """The secrets, by service and id."""

    def __init__(self, folder: SharedFolder) -> None:
        super().__init__(folder.secrets, "$edge_secrets", "asks about every token")

    def update(self, secrets: "Collection[Secret]") -> None:
        """Use these secrets; `write` has to follow."""
        entries = sorted(
            f'    "{name} {one.ident}" {one.value};'
            for one in secrets
            for name in ((one.service, f"@{one.service}") if one.service else ("", NO_SERVICE))
        )
        version = hashlib.sha256(" ".join(sorted(one.ident for one in secrets)).encode()).hexdigest()[:32]
        self.set_lines(version if secrets else "", [f"{_MAP} {{", '    default "";', *entries, "}"])
