"""Lets the cache fill from other nodes, and recognises their requests. `edge.decide.origins` explains the subject."""
