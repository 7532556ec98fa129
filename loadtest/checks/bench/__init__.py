"""Benchmarks: measured figures beside their targets, written to docs/BENCHMARKS.md."""
