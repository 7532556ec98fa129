"""Routing: which node serves a viewer.

A viewer may ask any node, and there is no controller that knows all viewers. A node that is near keeps playback
smooth, and few nodes for each stream keep caches warm, but a crowd must not all go to the same one. So each node
computes the answer from its own view of the cluster, by rules that give equal answers for equal views. It takes the
nearest zone that has room. In that zone, a hash of the path ranks the nodes, and a bound on load skips those
that are much fuller than the mean.

Take a viewer in Pune, whose three nodes are at 30%, 30% and 60% of their capacity. The mean is 40%, and a node gets no
viewers above 1.2 times that: 48%. If the hash ranks the fullest node first, the viewer gets the second. When all three
are full, the viewer gets the next zone. When no zone has room, even at the lowest bitrate, they are refused.

Read the files in this order:

1. `query`: a question to the router, its answer, and the policy.
2. `tiers` ranks nodes by distance, `candidates` chooses among them by load, and `table` does both for one view.
   `router` keeps the table current, and `explain` says why each other node was not chosen.
3. `sessions`: where a session begins, or why it is refused. It also uses `zone_address` and other `cdns`.
4. `shards` and `steering`: the order of nodes for players that can change their node while they play.
5. `zone_choice`: the zone that DNS answers with.
6. `way_in`: when a zone address is dead, so that all of these avoid it.
7. `reroutes` and `reroute_planner`: how viewers leave a bad network path, and return.

`edge.public.routing` answers viewers with these decisions, and `edge.node.routing` keeps their inputs current.
"""
