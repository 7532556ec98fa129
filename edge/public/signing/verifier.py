"""Verifies and renews the tokens of one keys file. Each token is verified once and remembered until it expires."""

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass

from edge.config import SigningConfig
from edge.config.services import ServiceTable
from edge.config.signing import KeysFile
from edge.model import ConfigError
from edge.net.file_watcher import FileWatcher
from edge.net.text_files import read_bytes
from edge.public.signing.formats import verify_as
from edge.public.signing.keys import Key
from edge.public.signing.other_keys import parse_keys_for
from edge.public.signing.token import Grant, TokenError, renew_token

VALID_MAX = 65_536  # valid tokens that are remembered, unless the node has capacity for more viewers
INVALID_MAX = 4096
_INVALID_MAX_CHARACTERS = 1024  # longer invalid tokens are not remembered


@dataclass(eq=False, repr=False)
class TokenVerifier:
    """Says what tokens grant."""

    file: KeysFile  # has the keys
    field: str  # the setting that names the file
    config: SigningConfig  # which tokens are valid
    wall: Callable[[], float]  # seconds since 1970
    viewers: int = 0  # whose tokens it remembers at least

    def __post_init__(self) -> None:
        self.content = b""  # of the file, as far as it is in use
        self._valid_max = max(VALID_MAX, self.viewers)
        self.keys: tuple[Key, ...] = ()
        self.generation = 0  # counts the readings of the file
        self.verified = 0  # tokens whose signature was verified
        self._valid: dict[str, Grant] = {}  # by token
        self._invalid: dict[str, str] = {}  # by token: the reason
        self._renewed: dict[str, str] = {}  # by old token

    def read_keys(self) -> None:
        """Read the file again. Tokens that were valid are verified again.

        Raises:
            ConfigError: the file cannot be used; the former keys stay.
        """
        self.use_keys(read_bytes(self.file.path, self.field))

    def use_keys(self, content: bytes) -> None:
        """As `read_keys`, with the contents of the file."""
        self.keys = parse_keys_for(self.file, content, self.field)
        self.content = content
        self._valid = {}
        self._invalid = {}
        self._renewed = {}
        self.generation += 1

    def verify(self, token: str, uri: str = "") -> Grant:
        """What a token grants at the moment. `uri` is for tokens that need one: see `verify_as`.

        Raises:
            TokenError: it is missing, invalid, expired or not valid yet.
        """
        name = f"{token}\n{uri}" if uri else token
        grant = self._valid.get(name) or self._verify(name, token, uri)
        now = self.wall()
        if now >= grant.valid_until:
            raise TokenError("expired", grant.holder)
        if now < grant.valid_from:
            raise TokenError("early", grant.holder)
        return grant

    def unchanged_for_s(self, grant: Grant) -> float:
        """Seconds until the token expires or is due for renewal."""
        renewal = grant.renewal
        ends = grant.expires - renewal.lifetime_s / 2 if renewal else grant.valid_until
        return ends - self.wall()

    def renew(self, token: str, grant: Grant) -> str:
        """A token that is valid for longer; empty if the old one is not renewed, or not yet.

        Only a private key can sign it. It is due once less than half of its lifetime would be left.
        """
        renewal = grant.renewal
        if renewal is None or self.unchanged_for_s(grant) > 0:
            return ""
        valid = self._valid
        renewed = self._renewed.get(token, "")
        if (later := self._valid.get(renewed)) and self.unchanged_for_s(later) > 0:
            return renewed
        key = next((key for key in self.keys if key.sign_key is not None), None)
        if key is None:
            return ""
        renewed, later = renew_token(renewal, grant, key, self.wall())
        if len(self._renewed) >= INVALID_MAX:
            self._renewed.clear()
        self._renewed[token] = renewed
        self._remember(renewed, later, valid)
        return renewed

    def _verify(self, name: str, token: str, uri: str) -> Grant:
        """Verify a token that is not known to be valid, and remember the result by a name.

        Raises:
            TokenError: it is invalid.
        """
        if not token:
            raise TokenError("missing")
        if reason := self._invalid.get(name):
            raise TokenError(reason)
        self.verified += 1
        valid = self._valid  # if the keys change meanwhile, the result is forgotten
        invalid = self._invalid
        try:
            grant = verify_as(self.file.format, token, self.keys, self.config, uri, options=self.file.options)
        except TokenError as error:
            if len(invalid) >= INVALID_MAX:
                invalid.clear()
            if len(name) <= _INVALID_MAX_CHARACTERS:
                invalid[name] = error.reason
            raise
        self._remember(name, grant, valid)
        return grant

    def _remember(self, token: str, grant: Grant, valid: dict[str, Grant]) -> None:
        """Remember a valid token. If there are too many, forget expired ones, or the oldest eighth if these are few."""
        if len(valid) >= self._valid_max:
            now = self.wall()
            expired = [known for known, verified in valid.items() if verified.valid_until <= now]
            eighth = self._valid_max // 8
            for known in expired if len(expired) >= eighth else list(valid)[:eighth]:
                del valid[known]
        valid[token] = grant


@dataclass(eq=False, repr=False)
class Verifiers:
    """The verifiers of all keys files, which are read again when they change.

    Raises:
        ConfigError: the keys file cannot be used.
    """

    config: SigningConfig  # may name a keys file, and says which tokens are valid
    wall: Callable[[], float]  # seconds since 1970
    viewers: int  # whose tokens each of them remembers at least
    _: KW_ONLY
    reads_files: bool = True  # False: the keys come by `use_contents`

    def __post_init__(self) -> None:
        self.verified_elsewhere = 0  # by worker processes
        self._by_file: dict[KeysFile, TokenVerifier] = {}  # of all services so far
        self._in_use: set[str] = set()
        self.files = FileWatcher()
        if self.config.keys_file and self.reads_files:
            self._add(KeysFile(self.config.keys_file), "signing.keys_file")

    @property
    def keys(self) -> int:
        """Number of keys."""
        return sum(
            {
                (file.path, file.format): len(verifier.keys) for file, verifier in self._by_file.items()
            }.values()
        )

    @property
    def verified(self) -> int:
        """Number of tokens whose signature was verified."""
        return self.verified_elsewhere + sum(verifier.verified for verifier in self._by_file.values())

    @property
    def rejected_files(self) -> set[str]:
        """Keys files in use whose present contents were rejected."""
        return self.files.rejected & self._in_use

    @property
    def generation(self) -> int:
        """Changes whenever keys are read."""
        return sum([verifier.generation for verifier in list(self._by_file.values())])

    @property
    def contents(self) -> dict[KeysFile, bytes]:
        """Of each keys file, as far as they are in use."""
        return {file: verifier.content for file, verifier in list(self._by_file.items())}

    def use_contents(self, contents: Mapping[KeysFile, bytes]) -> None:
        """Take over the `contents` of another process."""
        for file, content in contents.items():
            if file not in self._by_file:
                self._by_file[file] = TokenVerifier(file, file.path, self.config, self.wall, self.viewers)
            if self._by_file[file].content != content:
                self._by_file[file].use_keys(content)

    def of(self, file: KeysFile) -> TokenVerifier:
        """The verifier of a keys file."""
        return self._by_file[file if file.path else KeysFile(self.config.keys_file)]

    def prepare(self, table: ServiceTable) -> None:
        """Read the keys files of services that will be used.

        Raises:
            ConfigError: a service that needs tokens has no keys, or its file cannot be used.
        """
        for service in (service for service in table.services if service.signing):
            field = f"services.{service.name}.signing_keys_file"
            if not (service.signing_keys_file or self.config.keys_file):
                hint = "name a JWKS file, or set signing.keys_file"
                raise ConfigError(field, "is needed with signing = true", hint)
            if service.signing_keys_file and service.keys_file not in self._by_file:
                self._add(service.keys_file, field)

    def use(self, table: ServiceTable) -> None:
        """These services are the current ones."""
        self._in_use = {
            self.config.keys_file,
            *(service.signing_keys_file for service in table.services if service.signing),
        }

    def _add(self, file: KeysFile, field: str) -> None:
        verifier = TokenVerifier(file, field, self.config, self.wall, self.viewers)
        self.files.add((file.path,), verifier.read_keys)
        self._by_file[file] = verifier
