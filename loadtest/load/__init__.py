"""The load test: simulated viewers watch a stream over HTTP, and a report says what they saw."""
