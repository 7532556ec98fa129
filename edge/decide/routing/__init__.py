"""Chooses a node for each viewer."""
