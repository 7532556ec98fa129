"""The results of decisions as plain data, which both versions of the code can give."""

import re

import msgspec


def of_lease(lease):
    if lease is None:
        return None
    return repr(msgspec.structs.asdict(lease) | {"counters": len(lease.counters), "number": 0})


def of_answer(found):
    """A `Response`, an `Admission` or None."""
    if found is None:
        return None
    if hasattr(found, "status"):
        body = re.sub(b',"expires":"[^"]*"', b"", bytes(found.body))
        return found.status, dict(found.headers), body, found.refusal, of_lease(found.lease)
    return "admitted", found.node, found.listed_kbps, repr(found.steering), of_lease(found.lease)


def of_monsoon(status):
    """`/v1/monsoon`, without the time at which the process started."""
    return repr(status | {"since": 0})
