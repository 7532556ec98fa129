"""Reroutes in the final, while the paths of several providers are bad."""
