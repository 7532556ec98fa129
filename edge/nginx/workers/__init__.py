"""Worker processes: they answer nginx, and do what each viewer and each miss costs.

Each worker has a share of the viewers and a share of the folders. As the viewer's worker it decides at the gate,
collapses equal requests, and counts. As the folder's worker it fills and keeps the objects.

**Begin with `server`, which has the way of a request.** Processes talk in two ways: typed `messages` over a `channel`,
and the `barrier`, by which no response overtakes a purge.

| process | modules |
| --- | --- |
| main | `pool` runs the workers; `coordinator` sends `snapshots` and answers; `caches`, `totals`, `volume` add up |
| any worker | `worker` builds it; `main_process` and `links` lead to the other processes |
| the viewer's worker | `connections`, `transaction`, `access`, `collapsing`, `personal`, `counting` |
| the folder's worker | `objects`, `cache`, `playlists`, `fill_responder`, `leases` |
"""
