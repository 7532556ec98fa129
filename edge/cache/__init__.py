"""The HTTP cache: stored responses and their lifetimes, fills, and purges.

A miss goes from `cache` through `collapse` and `fill` to `upstream`. The clock for lifetimes is an argument; timeouts
use that of the event loop.
"""
