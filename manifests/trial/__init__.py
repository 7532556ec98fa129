"""The parts of try_kubernetes.py and try_match.py.

They use only the standard library of Python 3.9, which macOS has.
"""
