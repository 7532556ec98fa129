"""The scenarios in which the path to viewers gets bad, and is repaired. Each viewer is followed by the second."""
