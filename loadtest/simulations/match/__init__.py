"""Whole matches in steps of a second: viewers as numbers by node, zone and language, decisions by production code.

Nothing here reads a clock or global randomness: the same seed gives the same report.
"""
