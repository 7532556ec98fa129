"""Requests of fills: `sources` chooses whom to ask, `origin` and `peer` build the request, and `client` sends it."""
