"""Simulated viewers over HTTP against real nodes, in several processes.

The timetable decides when requests are sent, not the answers to earlier ones, and latencies count from then.
"""
