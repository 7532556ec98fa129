"""`edge doctor`: plays a stream through the cluster, and says what is wrong. It begins in `examine.py`."""
