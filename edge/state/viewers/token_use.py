"""From which addresses each token was used lately, and how many sessions use each signing key.

One process sees only some of a token's viewers. So a search has two rounds: each process names the tokens that it has
seen from several addresses, and then all say from which addresses they have seen these.

Time is divided into halves of `WINDOW_S`. The current half and the previous one are kept, so that old entries expire
without a timestamp each.
"""

import heapq
import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping

WINDOW_S = 60.0  # an address counts for between half of this and all of it
CANDIDATES_MAX = 200  # tokens in a search; their ids fit into a URL
ADDRESSES_MAX = 256  # of one token, in a process and in each half of the window
TOKENS_MAX = 1 << 20

Addresses = dict[str, list[str]]  # by id of the token
KeySessions = tuple[dict[str, int], dict[str, int]]  # by reference to a key, in each half of the window


class TokenUse:
    """The addresses that one process has seen."""

    def __init__(self) -> None:
        self._current: dict[str, tuple[str, ...]] = {}  # token id → its addresses in the current half
        self._previous: dict[str, tuple[str, ...]] = {}
        self._current_sessions = Counter[str]()  # key reference → tokens at distinct addresses
        self._previous_sessions = Counter[str]()
        self._half_ends_at = -math.inf
        self.overflowed = 0  # requests whose token did not fit

    def record(self, token_id: str, address: str, now: float, key_reference: str = "") -> None:
        """Note a request with a valid token.

        `key_reference` names what has verified it: the fingerprint of its signing key, or, if nginx has accepted it by
        a seal (a keyed hash that a node has added), the id of that hash's secret.
        """
        if now >= self._half_ends_at:
            self._begin_half(now)
        known = self._current.get(token_id, ())
        if address in known or len(known) >= ADDRESSES_MAX:
            return
        if known or len(self._current) < TOKENS_MAX:
            self._current[token_id] = (*known, address)
            self._current_sessions[key_reference] += 1
        else:
            self.overflowed += 1
            self._current_sessions.setdefault(key_reference, 1)  # the key must still show as in use

    def sessions(self, now: float) -> KeySessions:
        """How many sessions have used each signing key. A session is a token at an address."""
        if now >= self._half_ends_at:
            self._begin_half(now)
        return dict(self._previous_sessions), dict(self._current_sessions)

    def addresses(self, token_ids: Collection[str], now: float) -> Addresses:
        """The addresses of some tokens, or without `token_ids` of all that were used from several addresses.

        Only the `CANDIDATES_MAX` tokens with the most addresses are returned.
        """
        if now >= self._half_ends_at:
            self._begin_half(now)
        halves = (self._previous, self._current)
        wanted = token_ids or [
            token_id for half in halves for token_id, known in half.items() if len(known) > 1
        ]
        return merge_addresses(
            {token_id: half[token_id] for token_id in wanted if token_id in half} for half in halves
        )

    def _begin_half(self, now: float) -> None:
        """Begin the next half of the window. After a long silence, the current half is too old to keep."""
        is_adjacent = now < self._half_ends_at + WINDOW_S / 2
        self._previous = self._current if is_adjacent else {}
        self._current = {}
        self._previous_sessions = self._current_sessions if is_adjacent else Counter()
        self._current_sessions = Counter()
        self._half_ends_at = (self._half_ends_at if is_adjacent else now) + WINDOW_S / 2


def merge_addresses(parts: Iterable[Mapping[str, Iterable[str]]]) -> Addresses:
    """The distinct addresses of the `CANDIDATES_MAX` tokens that have the most, in this order."""
    merged: dict[str, dict[str, None]] = {}
    for part in parts:
        for token_id, addresses in part.items():
            merged.setdefault(token_id, {}).update(dict.fromkeys(addresses))
    most = heapq.nlargest(CANDIDATES_MAX, merged, key=lambda token_id: (len(merged[token_id]), token_id))
    return {token_id: list(merged[token_id]) for token_id in most}
