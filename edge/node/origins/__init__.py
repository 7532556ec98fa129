"""The background tasks for origins: health checks, changes by operators, moves of streams, and prewarming.

`edge.decide.origins` explains the subject.
"""
