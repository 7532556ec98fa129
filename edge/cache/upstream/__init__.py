"""Upstream requests: `sources` chooses a peer or an origin, `peer` and `origin` build them, `client` sends them."""
