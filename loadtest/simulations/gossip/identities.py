"""Signing keys of simulated hosts; a host has the same key in every process and every run."""

import random
from collections.abc import Callable

from edge.gossip.trust.signatures import UNSIGNED, Mode, Signing
from edge.model import KEY_BYTES
from edge.wire.signatures import Signer
from loadtest.simulations.gossip.world import CLUSTER, Host


def signer_of(name: str) -> Signer:
    """The signer of a host."""
    return Signer(random.Random(f"identity:{name}").randbytes(KEY_BYTES), CLUSTER)


def all_sign(mode: Mode) -> Callable[[Host], Signing]:
    """A value for `World.signing` with which every host signs and verifies as `mode` says; with "off" none signs."""
    return lambda host: UNSIGNED if mode == "off" else Signing(signer_of(host.name), mode)
