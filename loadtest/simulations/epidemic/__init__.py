"""How one event spreads through a cluster, simulated and in theory."""
