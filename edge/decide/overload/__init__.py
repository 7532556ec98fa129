"""Overload: how much a node can take, and what it does when something is short.

At a peak, more viewers come than a node can serve. If it took them all, all would stall. So it protects those who
are watching, in this order: new viewers go to other nodes, then bitrates are capped so that more viewers fit, and only
then new viewers are refused. Nobody who is watching is refused, unless an operator overrides that.

Routing knows nothing of processors or bandwidth. Each node turns all that limits it into a number of viewers, and
gossips that as its capacity.

Take a node with 100 Mbit/s, whose viewers want 2,000 kbit/s, of a stream with a lowest rendition of 420 kbit/s:

- 50 viewers fit at the bitrate that they want. That is its `capacity`.
- Playlists and headers add 20 kbit/s for each viewer, and media may use only 88% of the link. So at the lowest
  rendition, each needs (420 + 20) / 0.88 = 500 kbit/s, and 200 fit. That is its `capacity_max`.
- Viewer 51 goes to a node with room. If all nodes are as full, they take viewers evenly.
- With 100 viewers, bandwidth is short: each has 100 Mbit/s / 100 = 1,000 kbit/s. The node caps bitrates at 88% of that,
  880 kbit/s.
- Viewer 201 is refused if no other node or CDN has room.

A node sums up its shortages as a level of "monsoon mode", from 0 (normal) to 4 (it gets viewers only if no other node
can take them). A bitrate cap, as in the example, is level 1.

Read the files in this order:

1. `thresholds`: the values at or above which a node counts as busy or full, each with its reason.
2. `judge`: turns processor time, lag and bandwidth into a capacity, a rate of new sessions, and a health.
3. `learning` and `common_link`: how nodes find their bandwidth if nobody has set it. `summary` tells operators.
4. `bandwidth_cap` and `fair_share`: the cap of one node, and how the nodes share a crowd.
5. `admission`: whether a node has room. `edge.decide.routing.sessions` uses it to say where a session begins.
6. `shortages`: the list of all that is short. From it follow the `level` of monsoon mode, the `policy` with the
   remedies, and what operators see. An operator's `override` replaces the level.
7. `caps`: the list of all bitrate caps, whatever their reasons.

`edge.node.overload` measures, and calls these. `edge.public.overload` applies the results to requests.
"""
