"""A rehearsal of a whole match: a cluster from one description, viewers, and faults and procedures at random."""
