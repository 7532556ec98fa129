"""Scenario files of matches: their fields, their checks, and the number of viewers that they describe.

Nothing here simulates, reads a clock or draws random numbers.
"""
