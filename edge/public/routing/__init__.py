"""Answers viewers with what `edge.decide.routing` has decided: by redirects, content steering, or other CDNs."""
