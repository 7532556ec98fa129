"""The forms in which the phase `edit` writes a viewer's token into URIs."""

from typing import NamedTuple, Self


class UriTokens(NamedTuple):
    """`AcceptedToken.uri_tokens` creates them. A form that must not be written is empty."""

    is_in_uri: bool  # the token has come in the query or the path, not in a cookie
    for_queries: str
    for_segments: str  # in the queries of a media playlist
    for_path: str
    folder: str  # after which paths get `for_path`
    are_placeholders: bool = False

    def as_placeholders(self, secret: str) -> Self:
        """The same for all viewers whose playlists differ only in their tokens."""
        return self._replace(
            for_queries=self.for_queries and secret,
            for_segments=self.for_segments and f"{secret}-segments",
            for_path=self.for_path and f"{secret}-path",
            are_placeholders=True,
        )

    def replace_placeholders(self, text: bytes, secret: str) -> bytes:
        """A text with these tokens in place of those of `as_placeholders`."""
        for end, token in (
            ("-path", self.for_path),
            ("-segments", self.for_segments),
            ("", self.for_queries),
        ):
            text = text.replace(f"{secret}{end}".encode(), token.encode())
        return text
