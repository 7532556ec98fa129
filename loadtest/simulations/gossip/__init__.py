"""The deterministic simulator: production code and real bytes on a virtual clock and a virtual network.

Actions run in order of (time, sequence), every random number comes from a named stream of one seed, and nothing reads a
clock. The same scenario gives the same bytes on any machine.
"""
