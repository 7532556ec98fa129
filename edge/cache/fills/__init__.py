"""Cache misses: collapsed requests to the origin or to another node, and bodies that are streamed while they arrive.

It sends requests with aiohttp. `edge.public` receives those of viewers and other nodes.
"""
