"""Origins: where a node gets an object that it lacks, and what it does when that source fails.

An origin can fail in many ways, and each needs another remedy. A server may be down. It may answer at once, but with
the playlist of an encoder that has died. One channel may be off air, or the link may be too thin for the top
rendition. And many errors are no failure at all, because any viewer can request a URL that does not exist.

So each thing that can fail has its own judge. A judge is told how fills have ended, and answers one question. It
compares before it blames: a source fails if another one delivers, or if the node's own request fails too.

Two origins are aligned if they give each segment the same media sequence number and name. Players can then change from
one to the other without noticing.

For example, a stream has segments of 2 s, and its encoder dies just after a segment. The server still answers with
200, so `choice` sees nothing wrong. After 2.3 s the next segment is late, and `playlist_watch` checks the backup. If
that is aligned and has a newer segment, this node serves its playlist at once, without telling other nodes. After 3 s,
the stream moves there for all nodes, provided that it was seen to advance there. A move to a backup that is not
aligned interrupts players, so it waits for 10 s. The stream returns once the usual origin has been on time and aligned
for 30 s.

Read in this order:

1. `placement`: whom to ask for an object, so that the origin gets one request per zone.
2. `circuit_breaker`, and the judges that use it: `choice` (which origin server?) and `source_health` (which other
   node, and when to ask a second source?).
3. `timelines` compares two versions of a playlist, and `sightings` remembers them. From these, `playlist_watch`
   judges an encoder. `moves` is what it tells other nodes, and `stream_checks` is what operators get to see.
4. `outages` (which streams fail, so that stale copies are served?) and `link` (is the way to the origin too thin?).
5. `popularity` and `prewarm`: what to fetch before a viewer requests it.

`edge.cache.upstream` sends the requests and tells the judges; begin at `sources`, then `origin` and `playlists`.
`edge.public.origins` connects the cache to other nodes. `edge.node.origins` has the background tasks.
"""
