"""Simulations: production code decides on a virtual clock, from gossip between nodes to a whole match."""
