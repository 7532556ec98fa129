"""Whether a node is back after a restart, so that the next one may stop."""

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass

from msgspec import Struct

from edge.gossip import GossipNode
from edge.model import Status
from edge.node.member_queries import MemberQueries, is_serving

_QUESTION = "incarnation"
_ASKED_MAX = 32
_ANSWER_S = 2.0
_NOT_ALIVE = -1
_ALONE = (
    "it has found none of the members that it knew before its restart: check them, gossip.seeds and the key"
)


class Readiness(Struct, frozen=True):
    """The body of `GET /v1/readiness`."""

    missing: list[str]  # in words; empty if the node is back
    is_confirmed: bool = False  # other members were asked, and all have answered


@dataclass(eq=False, repr=False)
class ReadinessCheck:
    """Checks this node, and answers the checks of other members."""

    gossip: GossipNode  # knows the members
    queries: MemberQueries  # asks them
    own_problem: Callable[[], str]  # why this node or its nginx is not ready; empty if both are
    _: KW_ONLY
    had_peers: bool  # whether it knew other members before its restart

    def __post_init__(self) -> None:
        self.queries.handlers[_QUESTION] = self._incarnation_of

    async def check(self) -> Readiness:
        """What is missing now."""
        if problem := self.own_problem():
            return Readiness([problem])
        if self.had_peers and len(self.gossip.view().nodes) == 1:
            return Readiness([_ALONE])
        member = self.gossip.member
        asked = self.queries.others()[:_ASKED_MAX]
        answers = await self.queries.ask(asked, _QUESTION, member.name, int, _ANSWER_S)
        if behind := sorted(name for name, known in answers.items() if known < member.incarnation):
            return Readiness([f"it is not yet alive and healthy for {', '.join(behind)}"])
        return Readiness([], 0 < len(asked) == len(answers))

    async def _incarnation_of(self, name: str) -> int:
        """That of a member which is alive and healthy. In a large cluster, its load may not be known here."""
        node = self.gossip.view().node(name)
        if node is None or node.member.status is not Status.ALIVE or (node.load and not is_serving(node)):
            return _NOT_ALIVE
        return node.member.incarnation
