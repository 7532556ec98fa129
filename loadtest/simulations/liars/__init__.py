"""Nodes that lie or forge records, and how the other nodes react."""
