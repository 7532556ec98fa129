"""Worker processes: they stand between nginx and the main process, and do what each viewer costs.

    nginx ── misses, new sessions, questions about tokens ──▶ workers ── one request of each kind ──▶ main process
          └─ access logs ───────────────────────────────────▶         └─ counts, ten times a second ─▶

A worker decides nothing. It checks a viewer's token, and finds out which other viewers would get the same response. The
main process answers the first of them, and says for whom and for how long that holds (`Sharing`). nginx chooses the
worker by the viewer's address, so each viewer is known to one worker, and their counts add up.

In the main process: `pool` starts them, `grants` says what they may share, `totals` counts their reports. In a worker:
`worker` runs `server`, which uses `viewer`, `sharing` and `node_client`, and `counting`. Both use `messages`.
"""
