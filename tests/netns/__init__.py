"""A package, so that its cluster ends after its last test."""
