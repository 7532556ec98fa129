"""Viewers: how many there are, where they are, and how well they play.

HTTP has no viewers, only requests. A proxy may spread those of one viewer over several nodes, so the counts of nodes
do not add up. Many viewers may share an address, and one client can invent any number of sessions. Few players report
a stall, and a viewer who has lost the connection reports nothing. Nor may a large audience cost much more to measure.

So each process keeps a small record of each viewer, and learns the rest from one sample: the viewers whose name has a
low hash. All nodes use the same hash, and so can find the viewers that they have in common.

For example, two nodes each count 2,560 viewers. The census wants about 512 entries, so each node lists the clients in
the lowest tenth of all hashes, about 256. A client on one list counts 1 at its node, and a client on both lists counts
1/2 at each. If half of a node's listed clients are on both, their mean is 0.75. That factor is applied to the unlisted
clients too. Each node then has 1,920 viewers, and the cluster has 3,840, not 5,120.

Each question has its files, best read in this order. "Here" is this package. `state`, `node` and `public` stand
for the packages `edge.state.viewers`, `edge.node.viewers` and `edge.public.viewers`.

How many?  `state`: `active` (who counts here), `players` (several behind one name), `refused`, `counts` (the sample).
           Here: `census`. `node`: `census` asks for the lists, and `shared_viewers` corrects the load of a node.
Where?     Here: `places` (the operator's table), `sites` (the nearest zone), `restrictions` (who may watch).
           `public`: `proxies` finds the address, and `geo` and `geoip` its place.
How well?  `state`: `session_health` models a player's buffer from its requests, and `place_sums` adds that up with its
           CMCD. `public`: `health` follows the sample. Here: `vanished` finds those whom a node has lost, `health` adds
           up, `path_quality` compares the paths from places to zones, and `quality` turns reports into bitrate caps.
"""
