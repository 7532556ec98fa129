"""Orders: what an operator, or one node, tells all nodes to do.

There is no controller, and nodes restart or are cut off. Still, an order that one node has accepted must reach all,
and all must agree on the result. So an order is a durable event with a key, a body and a lifetime. Gossip spreads it,
the newest event of each key counts, and a node that was away gets it by comparing digests. Nothing is ever deleted: a
newer order withdraws an older one, and both expire.

Take `edge origins drain http://b:8080`, given at any node. That node creates an event with the key
`origins//http://b:8080` and the body `{"action":"drain","priority":1,"weight":1}`, for seven days. Each node stores it,
stops using that origin, and acknowledges it with its load report. When less than half of the week is left, one node
creates it anew, for as long as it has an effect: the live member whose name is first in alphabetical order.

Read the files in this order:

1. `table`: every type of order, with its key, its body, and whether it is stored, renewed and saved in Kubernetes.
2. `origin_changes` and `cdn_changes`: how orders change the configured origins and CDNs.
3. `schedule`: the entries of the timetable. `event_capacity`: whether the cluster is large enough for them.

`edge.state.orders` holds the events. `edge.node.orders` creates, stores and renews them, beginning with `events`.
Purges and revocations are too many for this log. Each process appends them to a numbered log of its own, which
is called a purge stream (`edge.state.orders.purges`).
"""
