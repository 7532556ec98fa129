"""The sockets of the public port, how responses leave it, and the interface of a cache in front of it."""
