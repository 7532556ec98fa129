"""Real nodes under moderate load for an hour or longer, to see whether their memory stays constant."""
