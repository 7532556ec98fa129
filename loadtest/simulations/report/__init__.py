"""The page of a simulated match, and the commands `report` and `compare`, which also take load tests."""
