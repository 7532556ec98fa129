"""Keeps the inputs of `edge.decide.routing` current: reroutes, other CDNs, and whether nodes report true loads."""
