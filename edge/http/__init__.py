"""What all phases of a request share: request, cache key, response and body. Nothing here uses the network."""
