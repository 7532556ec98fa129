"""Worker processes: they answer nginx, and do what each viewer and each miss costs.

    nginx ── misses of media ───────────────────────────▶ the owner ──▶ other nodes, origins
          ├─ other requests ──▶ the viewer's worker ──┬─▶     └─ playlists that begin a session ─┐
          └─ access logs ─────▶                       └─ routes, refusals ──────▶ main process ◀─┘

Each worker has two roles. For its share of the viewers it checks tokens, counts, and lets equal requests share one
response (`Sharing`). For its share of the folders it is the owner, with a cache of `edge.cache`. The main process sends
all of them purges and what follows from the cluster's rules, and gets sums back ten times a second.

- In the main process, `pool` runs the workers, `snapshots` says what they need, `caches` and `totals` add up their
  reports, and `main_responder` answers their requests.
- In a worker, `worker` runs `server`. For viewers that uses `viewer`, `tokens`, `sharing` and `counting`; for objects
  `owner`, `part`, `playlists` and `fill_responder`.
- In both, `messages` go over a `channel`, `client` and `replies` speak HTTP, and `grants` say what may be shared.
"""
