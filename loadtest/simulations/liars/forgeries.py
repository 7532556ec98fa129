"""Forged records of other members, where records are signed: the liar has the cluster's key and a signing key."""

from collections.abc import Sequence

from msgspec.structs import replace

from edge.model import KEY_BYTES, SIGNATURE_BYTES, Member, Status
from edge.wire.messages import Announce, Claim, encode
from loadtest.simulations.gossip.identities import signer_of
from loadtest.simulations.liars.lies import NODES, VICTIMS, WRONG_URL, Lie, LieRun

_FUTURE = 1 << 12  # refutations ahead


def _forge(run: LieRun, status: Status = Status.ALIVE) -> list[Member]:
    """Newer records of the others, with a wrong public URL and their old signatures."""
    return [
        replace(one, incarnation=one.incarnation + 1, public=WRONG_URL, status=status) for one in run.members
    ]


def _send(run: LieRun, messages: Sequence[Announce | Claim]) -> None:
    if run.each_second():
        run.send_to_all(*(encode(one) for one in messages))


def _old_signature(run: LieRun) -> None:
    _send(run, [Announce(one) for one in _forge(run)[:VICTIMS]])


def _no_signature(run: LieRun) -> None:
    _send(run, [Announce(replace(one, proof=b"")) for one in _forge(run)[:VICTIMS]])


def _own_signature(run: LieRun) -> None:
    signer = signer_of(run.liar.name)
    _send(run, [Announce(signer.sign(one)) for one in _forge(run)[:VICTIMS]])


def _others_left(run: LieRun) -> None:
    """Claim that all others left, without a signature and with wrong ones, and send whole records that say so."""
    claims = [
        Claim(one.name, one.incarnation, Status.LEFT, one.name, signature)
        for one in run.members
        for signature in (b"", one.proof[KEY_BYTES:], bytes(SIGNATURE_BYTES))
    ]
    _send(run, claims)
    _send(run, [Announce(one) for one in _forge(run, Status.LEFT)])


def _future_incarnation(run: LieRun) -> None:
    """Claim that others are suspect, or alive, in incarnations that they have not reached."""
    claims = [
        Claim(one.name, one.incarnation + _FUTURE, status, claimant)
        for one in run.members
        for status, claimant in ((Status.SUSPECT, run.liar.name), (Status.ALIVE, one.name))
    ]
    _send(run, claims)


FORGERIES = {
    "stale": Lie(act=_old_signature, victims=VICTIMS, signed=True),
    "bare": Lie(act=_no_signature, victims=VICTIMS, signed=True),
    "own-key": Lie(act=_own_signature, victims=VICTIMS, signed=True),
    "goodbye": Lie(act=_others_left, victims=NODES - 1, signed=True),
    "raise": Lie(act=_future_incarnation, victims=NODES - 1, signed=True),
}
