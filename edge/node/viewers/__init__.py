"""The background tasks that combine the viewers of all processes and nodes.

`edge.decide.viewers` explains the subject.
"""
