"""The parts of try_kubernetes.py. They use only the standard library of Python 3.9, which macOS has."""
