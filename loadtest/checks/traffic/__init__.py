"""Recorded gossip, and the compression dictionary that is trained from it."""
