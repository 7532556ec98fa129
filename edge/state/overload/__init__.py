"""What a node counts of its own load: requests, bytes, bitrates and new sessions. See `edge.decide.overload`."""
