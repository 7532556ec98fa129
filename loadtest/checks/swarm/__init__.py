"""Random faults in the simulator, checked against the invariants of docs/PROTOCOL.md."""
