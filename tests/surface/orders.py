"""Gives orders of every kind to nodes, and reads which orders a node has."""

import time

from kubernetes_api.fake_apiserver import CONFIG_MAP, NAMESPACE, SERVICE
from surface.processes import NOWHERE, ask, until

WEEK_S = 7 * 86_400
LISTS = ("events", "revocations", "origins", "cdns", "schedule", "prewarm")  # routes below /v1/
KUBERNETES = {
    "kubernetes__discovery": "true",
    "kubernetes__namespace": NAMESPACE,
    "kubernetes__service": SERVICE,
    "kubernetes__orders_config_map": CONFIG_MAP,
}


def order(at, route, body, by):
    """POST an order to a node, and wait until exactly the nodes `by` have confirmed it. Return its last state."""
    answer = ask(at.admin, f"/v1/{route}", "POST", body)
    assert answer.status == 202, answer.body
    names, state = sorted(one.name for one in by), answer.json
    query = f"?purge_id={state['purge_id']}" if "purge_id" in state else ""

    def is_confirmed():
        events = ask(at.admin, f"/v1/events{query}").json["events"]
        found = [one for one in events if (one["key"], one["time"]) == (state["key"], state["time"])]
        return found and (state.update(found[-1]) or state["reached"] == names)

    until(is_confirmed, f"{route} {body} is not confirmed by {names}")
    return state


def durable_orders(name):
    """Route and body of one order of each kind, except purges and revocations. Nodes must be in the zone pune."""
    final = {"name": name, "at": time.time() + 3 * 86_400, "expected_peak": 1000, "duration_s": 7200}
    return [
        ("events", {"key": name, "body": "v3", "ttl_s": WEEK_S}),
        ("schedule", final | {"paths": [f"/{name}/main.m3u8"], "zones": {"pune": 0.5}}),
        ("prewarm", {"path": f"/{name}/main.m3u8", "at": final["at"]}),
        ("monsoon", {"scope": "zone", "name": "pune", "level": 1, "for_s": WEEK_S}),
        ("origins", {"add": NOWHERE, "priority": 2, "weight": 3}),
        ("cdns", {"add": name, "url": f"{NOWHERE}/{name}", "role": "failover", "max_mbps": 500}),
    ]


def orders_in(answers):
    """What the answers of `LISTS` say about orders, without what depends on the node or on the time."""

    def rows(route, field, *columns):
        return sorted([one[column] for column in columns] for one in answers[route][field])

    return {
        "events": rows("events", "events", "kind", "key", "body", "origin", "time", "ttl_s"),
        "revocations": rows("revocations", "revocations", "id", "until"),
        "origins": [one for one in rows("origins", "origins", "url", "priority", "weight") if one[1] > 1],
        "cdns": rows("cdns", "cdns", "name", "url", "role", "percent", "max_mbps", "drained"),
        "schedule": rows("schedule", "events", "name", "at", "expected_peak", "duration_s", "paths"),
        "prewarm": rows("prewarm", "announced", "path", "at"),
    }


def orders_at(one):
    """The orders that a node lists."""
    return orders_in({route: ask(one.admin, f"/v1/{route}").json for route in LISTS})
