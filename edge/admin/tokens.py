"""Roles at the admin port, and the tokens that carry them.

`admin.token_file` contains one token with role operate, called `admin`. `admin.tokens_file` has one token in each line:

    # role  name      token
    read    grafana   7mJx…
    purge   ci        9dQk…

Both files are reloaded when they change, so a token can be revoked without a restart. Only digests stay in memory.

A metrics token is derived from each token. It shows the paths of streams in /metrics, and opens nothing else.
"""

import hashlib
import hmac
import re
import secrets
from enum import IntEnum
from typing import NamedTuple

from edge.config import AdminConfig
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import SMALL_MAX_BYTES, read_text

TOKEN_MIN = 16
TOKENS_MAX = 256
ADMIN = "admin"  # name of the token in admin.token_file
_TOKEN_FIELD = "admin.token_file"  # noqa: S105 - only a name
_TOKENS_FIELD = "admin.tokens_file"
_NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._@-]{0,61}[A-Za-z0-9])?")
_WORDS_PER_LINE = 3
_EXAMPLE = "each line needs a role, a name and a token, e.g. purge ci 9dQkT2v…"


class Role(IntEnum):
    """What a caller may do. Each role includes those before it."""

    READ = 1
    PURGE = 2
    OPERATE = 3  # everything

    @property
    def text(self) -> str:
        """The name in files and messages."""
        return self.name.lower()

    @classmethod
    def named(cls, text: str) -> Role | None:
        """The role with this name, if there is one."""
        return next((role for role in cls if role.text == text), None)


class Caller(NamedTuple):
    """An authenticated client."""

    name: str  # of the token, or from the certificate
    role: Role


class Tokens:
    """The tokens of one node. Without any file of tokens, none is required.

    Raises:
        ConfigError: a file cannot be used.
    """

    def __init__(self, config: AdminConfig, files: FileWatcher) -> None:
        self._config = config
        self._salt = secrets.token_bytes(32)
        self._callers: list[tuple[bytes, Caller]] = []  # with the digest of each token
        self._metrics_digests: set[bytes] = set()
        self.configured = bool(config.token_file or config.tokens_file)
        files.add((config.token_file, config.tokens_file), self._read)

    def find(self, token: bytes) -> Caller | None:
        """The caller with this token. The time it takes does not depend on the token."""
        digest = self._digest(token)
        match = None
        for known, caller in self._callers:
            if hmac.compare_digest(known, digest):
                match = caller
        return match

    def is_metrics_token(self, token: bytes) -> bool:
        """Whether it is derived from one of the tokens."""
        return self._digest(token) in self._metrics_digests

    def _read(self) -> None:
        tokens: list[tuple[str, Caller]] = []
        if self._config.token_file:
            tokens.append((read_token(self._config.token_file), Caller(ADMIN, Role.OPERATE)))
        if self._config.tokens_file:
            text = read_text(self._config.tokens_file, _TOKENS_FIELD, SMALL_MAX_BYTES)
            tokens += parse_tokens(text, self._config.tokens_file)
        callers = [(self._digest(token.encode()), caller) for token, caller in tokens]
        if len({digest for digest, _ in callers}) < len(callers):
            raise ConfigError(
                _TOKENS_FIELD, "contains the same token twice", "give each caller its own token"
            )
        self._callers = callers
        self._metrics_digests = {self._digest(metrics_token(token).encode()) for token, _ in tokens}

    def _digest(self, token: bytes) -> bytes:
        return hashlib.blake2b(token, key=self._salt, digest_size=32).digest()


def metrics_token(token: str) -> str:
    """What Prometheus gets in place of a token. The chart derives it in the same way."""
    return hashlib.sha256(f"edge metrics {token}".encode()).hexdigest()


def read_token(path: str) -> str:
    """The token in a file that contains only one.

    Raises:
        ConfigError: the file cannot be read, or the token is too short.
    """
    token = read_text(path, _TOKEN_FIELD, SMALL_MAX_BYTES).strip()
    if len(token) < TOKEN_MIN:
        problem = f"holds less than {TOKEN_MIN} characters"
        raise ConfigError(_TOKEN_FIELD, problem, "put a long random word into it")
    return token


def parse_tokens(text: str, path: str) -> list[tuple[str, Caller]]:
    """The tokens in the text of `admin.tokens_file`.

    Raises:
        ConfigError: names `path`, the line and the problem, but no token.
    """
    tokens: dict[str, tuple[str, Caller]] = {}
    for number, line in enumerate(text.splitlines(), 1):
        words = line.split()
        if not words or words[0].startswith("#"):
            continue
        problem = _problem(words) or ("uses a name twice" if words[1] == ADMIN or words[1] in tokens else "")
        if problem:
            raise ConfigError(_TOKENS_FIELD, f"{path} line {number} {problem}", _EXAMPLE)
        role, name, token = words
        tokens[name] = (token, Caller(name, Role.named(role) or Role.READ))
    if not 1 <= len(tokens) <= TOKENS_MAX:
        problem = f"{path} contains {len(tokens)} tokens, not 1 to {TOKENS_MAX}"
        raise ConfigError(_TOKENS_FIELD, problem, _EXAMPLE)
    return list(tokens.values())


def _problem(words: list[str]) -> str:
    """What is wrong with a line; empty if it is valid."""
    if len(words) != _WORDS_PER_LINE:
        return f"has {len(words)} words, not {_WORDS_PER_LINE}"
    role, name, token = words
    if Role.named(role) is None:
        return "does not start with a role: read, purge or operate"
    if not _NAME.fullmatch(name):
        return "has an invalid name; use up to 63 letters, digits and ._@-"
    if len(token) < TOKEN_MIN:
        return f"has a token of less than {TOKEN_MIN} characters"
    return ""
